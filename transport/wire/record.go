package wire

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net"
	"slices"
	"sync"
	"time"
)

// Without TLS, everything after the preamble is sent in records: the data length (2 bytes), a header checksum (2), a
// CRC32C (4), and the data. The CRC32C covers the record's sequence number on this connection (8 bytes, from 0), the
// length and the data. The header checksum is the low half of the same CRC without the data. It keeps the reader from
// waiting for the bytes that a corrupt length announces. TCP's own checksum is not enough: it has only 16 bits, and
// middleboxes recompute it.
const (
	recordHead = 8
	// recordMax is the maximum data size of a record. It is small because the reader can use a record only once it is
	// complete, which takes time on a slow network.
	recordMax = 16 << 10
	// recordBatch is how many records one system call reads or writes.
	recordBatch = 4
	batchBuffer = recordBatch * (recordHead + recordMax)
)

// errCorrupt means that a record failed its checksum.
var errCorrupt = fmt.Errorf("%w: bytes were corrupted in transit", errBadFrame)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// recordConn sends and receives data in checksummed records. It allows one reader and several writers at a time.
type recordConn struct {
	net.Conn
	stall time.Duration // read timeout within a record

	buffer  []byte // sized for one record at first, and for a batch once a read has filled it
	have    int    // number of bytes read into buffer
	used    int    // number of those bytes that belong to records already verified
	ready   []byte // verified data that Read has not yet returned
	readNo  uint64
	readErr error

	writing sync.Mutex
	record  []byte
	writeNo uint64
}

func newRecordConn(nc net.Conn, stall time.Duration) *recordConn {
	return &recordConn{Conn: nc, stall: stall, buffer: make([]byte, recordHead+recordMax)}
}

// Read implements net.Conn. It may be called again after a timeout. Within a record, the stall timeout replaces the
// caller's deadline.
func (c *recordConn) Read(b []byte) (int, error) {
	for len(c.ready) == 0 && len(b) > 0 {
		if err := c.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, c.ready)
	c.ready = c.ready[n:]
	return n, nil
}

// next verifies the next record if it is complete, and otherwise reads more of it.
func (c *recordConn) next() error {
	if c.readErr != nil {
		return c.readErr
	}
	record := c.buffer[c.used:c.have]
	if len(record) >= recordHead {
		size := recordHead + int(binary.BigEndian.Uint16(record))
		corrupt := binary.BigEndian.Uint16(record[2:]) != uint16(headerChecksum(c.readNo, record))
		if corrupt || size == recordHead || size > recordHead+recordMax {
			c.readErr = errCorrupt
			return c.readErr
		}
		if len(record) >= size {
			return c.verify(record[:size])
		}
	}
	if c.have == len(c.buffer) && c.have < batchBuffer {
		c.buffer = make([]byte, batchBuffer)
	}
	copy(c.buffer, record)
	c.used, c.have = 0, len(record)
	begun := c.have > 0
	if begun {
		_ = c.SetReadDeadline(time.Now().Add(c.stall)) // fails only on a closed connection, which Read then reports
	}
	n, err := c.Conn.Read(c.buffer[c.have:])
	c.have += n
	if n > 0 {
		return nil // the next read will repeat any error
	}
	if begun {
		return midFrameError(err)
	}
	return err
}

// verify checks a complete record and makes its data available to Read.
func (c *recordConn) verify(record []byte) error {
	if binary.BigEndian.Uint32(record[4:]) != recordChecksum(c.readNo, record) {
		c.readErr = errCorrupt
		return c.readErr
	}
	c.readNo++
	c.used += len(record)
	c.ready = record[recordHead:]
	return nil
}

// headerChecksum returns the CRC32C of a record's sequence number and length.
func headerChecksum(number uint64, record []byte) uint32 {
	var b [10]byte
	binary.BigEndian.PutUint64(b[:], number)
	copy(b[8:], record[:2])
	return crc32.Checksum(b[:], castagnoli)
}

// recordChecksum returns the CRC32C of a record's sequence number, length and data.
func recordChecksum(number uint64, record []byte) uint32 {
	return crc32.Update(headerChecksum(number, record), castagnoli, record[recordHead:])
}

// Write implements net.Conn. After an error, no further write is valid, because a record may have been sent partly.
func (c *recordConn) Write(b []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for done := 0; done < len(b); {
		part := b[done:min(len(b), done+recordBatch*recordMax)]
		c.record = c.record[:0]
		for data := range slices.Chunk(part, recordMax) {
			c.appendRecord(data)
		}
		if _, err := c.Conn.Write(c.record); err != nil {
			return done, err
		}
		done += len(part)
	}
	return len(b), nil
}

func (c *recordConn) appendRecord(data []byte) {
	start := len(c.record)
	c.record = append(append(c.record, make([]byte, recordHead)...), data...)
	record := c.record[start:]
	binary.BigEndian.PutUint16(record, uint16(len(data)))
	binary.BigEndian.PutUint16(record[2:], uint16(headerChecksum(c.writeNo, record)))
	binary.BigEndian.PutUint32(record[4:], recordChecksum(c.writeNo, record))
	c.writeNo++
}

// CloseWrite sends EOF to the peer, if the connection supports half-close.
func (c *recordConn) CloseWrite() error {
	if hc, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return hc.CloseWrite()
	}
	return nil
}
