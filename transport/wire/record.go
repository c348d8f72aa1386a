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

// Records carry what follows the preamble where there is no TLS: how many bytes
// (2), a sum of that (2), a CRC32C (4), the bytes. The CRC32C goes over the record's
// number on this connection (8, from 0), the two bytes of the length and the bytes;
// the sum of the length is the low half of what it is before the bytes. Without it a
// damaged length would be waited for. TCP's own sum has 16 bits and is made anew by
// whatever passes packets on, so damage gets past it.
const (
	recordHead = 8
	// recordMax is the most a record carries: little enough to come in one go
	// on slow networks, since a record is of no use before it is whole.
	recordMax = 16 << 10
	// recordBatch is how many records one system call reads or writes.
	recordBatch = 4
	batchBuffer = recordBatch * (recordHead + recordMax)
)

// errDamaged is why a connection ends whose bytes are not those that were sent.
var errDamaged = fmt.Errorf("%w: bytes were corrupted in transit", errBadFrame)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// sealed is a connection whose bytes travel in records. One goroutine may read
// and several may write at a time.
type sealed struct {
	net.Conn
	stall time.Duration // how long a record that has begun may stand still

	buffer  []byte // has room for one record, and for a batch once a read has filled it
	have    int    // bytes in it that were read
	used    int    // bytes in it that belong to records before
	ready   []byte // of the record read last, what nobody took yet
	readNo  uint64
	readErr error

	writing sync.Mutex
	record  []byte
	writeNo uint64
}

func seal(nc net.Conn, stall time.Duration) *sealed {
	return &sealed{Conn: nc, stall: stall, buffer: make([]byte, recordHead+recordMax)}
}

// Read is that of net.Conn. It may be called again after a deadline passed. What
// is left of a record that has begun has a deadline of its own.
func (s *sealed) Read(b []byte) (int, error) {
	for len(s.ready) == 0 && len(b) > 0 {
		if err := s.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, s.ready)
	s.ready = s.ready[n:]
	return n, nil
}

// next makes the next record ready, or reads some more of it.
func (s *sealed) next() error {
	if s.readErr != nil {
		return s.readErr
	}
	record := s.buffer[s.used:s.have]
	if len(record) >= recordHead {
		size := recordHead + int(binary.BigEndian.Uint16(record))
		damaged := binary.BigEndian.Uint16(record[2:]) != uint16(headSum(s.readNo, record))
		if damaged || size == recordHead || size > recordHead+recordMax {
			s.readErr = errDamaged
			return s.readErr
		}
		if len(record) >= size {
			return s.open(record[:size])
		}
	}
	if s.have == len(s.buffer) && s.have < batchBuffer {
		s.buffer = make([]byte, batchBuffer)
	}
	copy(s.buffer, record)
	s.used, s.have = 0, len(record)
	begun := s.have > 0
	if begun {
		_ = s.SetReadDeadline(time.Now().Add(s.stall)) // fails on a closed connection only, as the read will
	}
	n, err := s.Conn.Read(s.buffer[s.have:])
	s.have += n
	if n > 0 {
		return nil // an error comes again
	}
	if begun {
		return cutFrame(err)
	}
	return err
}

// open checks a whole record.
func (s *sealed) open(record []byte) error {
	if binary.BigEndian.Uint32(record[4:]) != recordSum(s.readNo, record) {
		s.readErr = errDamaged
		return s.readErr
	}
	s.readNo++
	s.used += len(record)
	s.ready = record[recordHead:]
	return nil
}

// headSum is the CRC32C of a record's number and length.
func headSum(number uint64, record []byte) uint32 {
	var b [10]byte
	binary.BigEndian.PutUint64(b[:], number)
	copy(b[8:], record[:2])
	return crc32.Checksum(b[:], castagnoli)
}

// recordSum is the sum that belongs into a record.
func recordSum(number uint64, record []byte) uint32 {
	return crc32.Update(headSum(number, record), castagnoli, record[recordHead:])
}

// Write is that of net.Conn. After an error the connection is of no more use for
// writing, as a record may have gone out in part.
func (s *sealed) Write(b []byte) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	for done := 0; done < len(b); {
		part := b[done:min(len(b), done+recordBatch*recordMax)]
		s.record = s.record[:0]
		for data := range slices.Chunk(part, recordMax) {
			s.appendRecord(data)
		}
		if _, err := s.Conn.Write(s.record); err != nil {
			return done, err
		}
		done += len(part)
	}
	return len(b), nil
}

func (s *sealed) appendRecord(data []byte) {
	start := len(s.record)
	s.record = append(append(s.record, make([]byte, recordHead)...), data...)
	record := s.record[start:]
	binary.BigEndian.PutUint16(record, uint16(len(data)))
	binary.BigEndian.PutUint16(record[2:], uint16(headSum(s.writeNo, record)))
	binary.BigEndian.PutUint32(record[4:], recordSum(s.writeNo, record))
	s.writeNo++
}

// CloseWrite sends the peer an end of file, where the transport can.
func (s *sealed) CloseWrite() error {
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
