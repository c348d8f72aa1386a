package fsm

import (
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"
)

func TestPackedPartsKeepEveryNumber(t *testing.T) {
	if fields := reflect.TypeFor[Result]().NumField(); fields != len(partNumbers{})+3 {
		t.Errorf("Result has %d fields; partNumbers needs all but Index, Parts and Refused", fields)
	}
	parts := []Result{{Topic: 1, Serial: 2, Count: 3, Version: 4, Routes: 5, MEIDs: 6}, {}, {Topic: 2}, {Serial: math.MaxUint64}}
	packed := packParts(parts)
	if !slices.Equal(packed, []byte{63, 2, 4, 6, 8, 10, 12, 0, 1, 2, 2, 5}) || !reflect.DeepEqual(unpackParts(packed), parts) {
		t.Errorf("packed as %v, unpacked as %v", packed, unpackParts(packed))
	}
}

func FuzzUnpackParts(f *testing.F) {
	f.Add([]byte{3, 2, 4, 0, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		if parts := unpackParts(b); !reflect.DeepEqual(unpackParts(packParts(parts)), parts) {
			t.Errorf("%v changes when it is packed", parts)
		}
	})
}

func TestRequestLogEvictsBeyondItsSizeButKeepsTheLatest(t *testing.T) {
	l := newRequestLog()
	for i, step := range []struct{ size, kept int }{{4<<20 - 1, 1}, {1, 2}, {1, 2}, {1, 3}, {4<<20 + 1, 1}} {
		l.remember(RequestID{byte(i + 1)}, keptResult{Result{Index: uint64(i + 1)}, make([]byte, step.size)})
		if len(l.list()) != step.kept {
			t.Errorf("step %d: %d requests, want %d", i, len(l.list()), step.kept)
		}
	}
	if r, _ := l.lookup(Command{Request: RequestID{4}, Base: 3}, Version6, 6); !errors.Is(r.Err(), ErrForgotten) {
		t.Errorf("a repeat of an evicted request: %v", r.Err())
	}
}
