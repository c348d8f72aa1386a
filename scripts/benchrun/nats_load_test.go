package main

import (
	"testing"

	"github.com/nats-io/nats.go"
)

func TestNATSSinkCountsOnlyEventsInOrder(t *testing.T) {
	sink := &natsSink{next: make([]uint32, 2)}
	sink.receive(&nats.Msg{})
	for _, e := range []struct {
		publisher, seq byte
		count          int64
	}{{0, 0, 1}, {0, 0, 1}, {0, 2, 2}, {0, 1, 2}, {1, 0, 3}} {
		sink.receive(&nats.Msg{Data: []byte{e.publisher, e.seq, 0, 0, 0}})
		if got := sink.count.Load(); got != e.count {
			t.Errorf("count after %+v = %d, want %d", e, got, e.count)
		}
	}
}
