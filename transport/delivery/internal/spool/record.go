package spool

import (
	"encoding/binary"
	"hash/crc32"
)

// Record is one stored event.
type Record struct {
	// At is when the event arrived, in Unix nanoseconds.
	At   int64
	Tag  uint64
	Cost int32
	Data []byte
}

// headerSize covers, in little-endian order: CRC-32C of all that follows (4),
// length of the data (4), At (8), Tag (8) and Cost (4).
const headerSize = 28

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Size returns the length in a file of a record with that much data.
func Size(data int) int64 { return headerSize + int64(data) }

func (r *Record) putHeader(h *[headerSize]byte) {
	binary.LittleEndian.PutUint32(h[4:], uint32(len(r.Data)))
	binary.LittleEndian.PutUint64(h[8:], uint64(r.At))
	binary.LittleEndian.PutUint64(h[16:], r.Tag)
	binary.LittleEndian.PutUint32(h[24:], uint32(r.Cost))
	binary.LittleEndian.PutUint32(h[:], crc32.Update(crc32.Checksum(h[4:], castagnoli), castagnoli, r.Data))
}

// claimedSize returns the size of the record that starts b, by its header.
func claimedSize(b []byte) int64 {
	if len(b) < headerSize {
		return headerSize
	}
	return headerSize + int64(binary.LittleEndian.Uint32(b[4:]))
}

// parse appends the intact records at the start of b. Their data aliases b.
func parse(records []Record, b []byte) []Record {
	for {
		n := claimedSize(b)
		if n > int64(len(b)) || crc32.Checksum(b[4:n], castagnoli) != binary.LittleEndian.Uint32(b) {
			return records
		}
		records = append(records, Record{
			At: int64(binary.LittleEndian.Uint64(b[8:])), Tag: binary.LittleEndian.Uint64(b[16:]),
			Cost: int32(binary.LittleEndian.Uint32(b[24:])), Data: b[headerSize:n:n],
		})
		b = b[n:]
	}
}
