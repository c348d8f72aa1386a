package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// The trailer of Log.Extensions, after the caller's own extensions:
//
//	8 bytes  commit index known at the append, big endian
//	4 bytes  CRC32C of the entry, of the caller's extensions and of the commit index
//	1 byte   version of this format
const (
	trailerVersion = 1
	trailerSize    = 8 + 4 + 1
)

// tagSize is the size of the CRC32C that encodeValue appends.
const tagSize = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// withTrailers returns copies of logs with the trailer appended to their extensions. It must not modify the originals,
// which Raft later sends and applies.
func withTrailers(logs []*raft.Log, commit uint64) []*raft.Log {
	copies := make([]raft.Log, len(logs))
	encoded := make([]*raft.Log, len(logs))
	for i, l := range logs {
		copies[i] = *l
		copies[i].AppendedAt = l.AppendedAt.UTC() // a read returns UTC
		copies[i].Extensions = appendTrailer(&copies[i], l.Extensions, commit)
		encoded[i] = &copies[i]
	}
	return encoded
}

func appendTrailer(l *raft.Log, ext []byte, commit uint64) []byte {
	b := make([]byte, 0, len(ext)+trailerSize)
	b = append(b, ext...)
	b = binary.BigEndian.AppendUint64(b, commit)
	b = binary.BigEndian.AppendUint32(b, entryChecksum(l, ext, commit))
	return append(b, trailerVersion)
}

// stripTrailer verifies the entry that was read for index, removes its trailer, and returns the commit index in it.
func stripTrailer(l *raft.Log, index uint64) (uint64, error) {
	n := len(l.Extensions) - trailerSize
	if n < 0 {
		return 0, errors.New("no checksum")
	}
	ext, trailer := l.Extensions[:n:n], l.Extensions[n:]
	if v := trailer[12]; v != trailerVersion {
		return 0, fmt.Errorf("format %d: %w, or corrupt", v, ErrUnknownVersion)
	}
	commit := binary.BigEndian.Uint64(trailer)
	if binary.BigEndian.Uint32(trailer[8:]) != entryChecksum(l, ext, commit) {
		return 0, errChecksum
	}
	if l.Index != index {
		return 0, fmt.Errorf("holds entry %d", l.Index)
	}
	l.Extensions = ext
	if n == 0 {
		l.Extensions = nil
	}
	return commit, nil
}

// entryChecksum returns the CRC32C of all of an entry's fields, including the lengths of the variable ones.
func entryChecksum(l *raft.Log, ext []byte, commit uint64) uint32 {
	var head [8*6 + 4 + 2]byte
	b := append(head[:0], trailerVersion, byte(l.Type))
	b = binary.BigEndian.AppendUint64(b, l.Index)
	b = binary.BigEndian.AppendUint64(b, l.Term)
	b = binary.BigEndian.AppendUint64(b, commit)
	b = binary.BigEndian.AppendUint64(b, uint64(l.AppendedAt.Unix()))
	b = binary.BigEndian.AppendUint32(b, uint32(l.AppendedAt.Nanosecond()))
	b = binary.BigEndian.AppendUint64(b, uint64(len(l.Data)))
	b = binary.BigEndian.AppendUint64(b, uint64(len(ext)))
	sum := crc32.Update(0, castagnoli, b)
	sum = crc32.Update(sum, castagnoli, l.Data)
	return crc32.Update(sum, castagnoli, ext)
}

// encodeValue returns value followed by a CRC32C of key and value.
func encodeValue(key, value []byte) []byte {
	b := make([]byte, 0, len(value)+tagSize)
	b = append(b, value...)
	return binary.BigEndian.AppendUint32(b, valueChecksum(key, value))
}

// decodeValue verifies the bytes stored under key and returns the value.
func decodeValue(key, encoded []byte) ([]byte, error) {
	n := len(encoded) - tagSize
	if n < 0 {
		return nil, errors.New("too short")
	}
	if binary.BigEndian.Uint32(encoded[n:]) != valueChecksum(key, encoded[:n]) {
		return nil, errChecksum
	}
	return encoded[:n:n], nil
}

func valueChecksum(key, value []byte) uint32 {
	sum := crc32.Checksum(binary.BigEndian.AppendUint32(nil, uint32(len(key))), castagnoli)
	sum = crc32.Update(sum, castagnoli, key)
	return crc32.Update(sum, castagnoli, value)
}
