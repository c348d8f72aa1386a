package fsm

import (
	"bytes"
	"encoding/binary"

	"floe/topics"
)

// partNumbers holds the fields that the result of an op in a batch can have.
type partNumbers [6]int64

func numbersOf(r Result) partNumbers {
	return partNumbers{int64(r.Topic), int64(r.Serial), int64(r.Count), int64(r.Version), int64(r.Routes), int64(r.MEIDs)}
}

func (n partNumbers) result() Result {
	return Result{Topic: topics.ID(n[0]), Serial: uint64(n[1]), Count: int(n[2]), Version: uint64(n[3]),
		Routes: int(n[4]), MEIDs: int(n[5])}
}

// packParts encodes the results of a batch, most of them in two bytes. Each starts with a bit mask of its nonzero
// fields. Those follow as varints: the difference from the field's last nonzero value. Snapshots store this form.
func packParts(parts []Result) []byte {
	var last partNumbers
	packed := make([]byte, 0, 2*len(parts))
	for _, part := range parts {
		mask := len(packed)
		packed = append(packed, 0)
		for i, n := range numbersOf(part) {
			if n != 0 {
				packed[mask] |= 1 << i
				packed, last[i] = binary.AppendVarint(packed, n-last[i]), n
			}
		}
	}
	return packed
}

// unpackParts reverses packParts. It leaves out a last part that is incomplete.
func unpackParts(packed []byte) (parts []Result) {
	var last partNumbers
	in := bytes.NewReader(packed)
	for mask, err := in.ReadByte(); err == nil; mask, err = in.ReadByte() {
		var part partNumbers
		for i := range part {
			if mask&(1<<i) == 0 {
				continue
			}
			difference, err := binary.ReadVarint(in)
			if err != nil {
				return parts
			}
			last[i] += difference
			part[i] = last[i]
		}
		parts = append(parts, part.result())
	}
	return parts
}
