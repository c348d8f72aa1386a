package client

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// countingSource counts its written and unwritten entries.
type countingSource struct {
	source
	sent, unsent int
}

func (n *countingSource) written(e []entry)   { n.sent += len(e) }
func (n *countingSource) unwritten(e []entry) { n.unsent += len(e) }

// idleSource is a source that can be queued but sends nothing.
type idleSource struct {
	source
	at queueState
}

func (s *idleSource) queueState() *queueState { return &s.at }

// The queue of ready sources stays short and in order, even if it never runs empty.
func TestReadyQueueStaysShortAndOrdered(t *testing.T) {
	c := &conn{wake: make(chan struct{}, 1), attached: map[source]struct{}{}}
	all := make([]*idleSource, 100)
	for i := range all {
		all[i] = new(idleSource)
		c.attach(all[i])
		c.enqueue(all[i], nil)
	}
	for i := range 10_000 {
		s := c.next()
		if s != source(all[i%len(all)]) {
			t.Fatalf("turn %d: next returned the wrong source", i)
		}
		c.enqueue(s, nil)
	}
	if len(c.ready) > 300 {
		t.Errorf("len(ready) = %d for %d sources, want at most 300", len(c.ready), len(all))
	}
}

// A message counts as written only if its last byte was written.
func TestBatchReportCountsOnlyCompleteMessages(t *testing.T) {
	tests := []struct {
		wrote int
		want  [4]int // written and unwritten entries of the first source, then of the second
	}{
		{0, [4]int{0, 2, 0, 1}}, {99, [4]int{0, 2, 0, 1}}, {100, [4]int{1, 1, 0, 1}}, {199, [4]int{1, 1, 0, 1}},
		{200, [4]int{2, 0, 0, 1}}, {299, [4]int{2, 0, 0, 1}}, {300, [4]int{2, 0, 1, 0}},
	}
	for _, test := range tests {
		first, second := new(countingSource), new(countingSource)
		b := &batch{
			entries: []entry{{end: 100}, {end: 200}, {end: 300}},
			parts:   []part{{source: first, from: 0, to: 2}, {source: second, from: 2, to: 3}},
		}
		b.report(test.wrote)
		if diff := cmp.Diff([4]int{first.sent, first.unsent, second.sent, second.unsent}, test.want); diff != "" {
			t.Errorf("%d bytes written: got (-) want (+):\n%s", test.wrote, diff)
		}
	}
}

// A batch contains the same bytes whether tails are copied or written in place.
func TestBatchEncodesCopiedAndLargeTailsAlike(t *testing.T) {
	for _, kind := range []proto.EndpointType{proto.EndpointTCP, proto.EndpointSSL, proto.EndpointWS, proto.EndpointUDP} {
		checkBatchEncoding(t, kind)
	}
}

func checkBatchEncoding(t *testing.T, kind proto.EndpointType) {
	target := proto.AppendTarget(nil, proto.Identity{Name: "s"}, "")
	b := &batch{conn: &conn{address: address{kind: kind}}}
	var want []byte
	for i, size := range []int{1, largeTail + 5, 10, 20, largeTail, largeTail - 1} {
		ev := &delivery.Event{Tail: bytes.Repeat([]byte{byte(i + 1)}, size)}
		b.request(int32(i), target, ev)
		want = append(proto.AppendRequestPrefix(want, int32(i), target, size), ev.Tail...)
		if b.size != len(want) || b.entries[i].end != len(want) {
			t.Errorf("event %d: size %d, end %d, want %d", i, b.size, b.entries[i].end, len(want))
		}
	}
	// Append the same events again as one BatchRequest.
	var start int
	want, start = proto.BeginBatch(want)
	for _, e := range b.entries {
		b.events = append(b.events, e.event)
		want = append(append(want, target...), e.event.Tail...)
	}
	want = proto.EndBatch(want, start, len(b.events), 0)
	b.batchRequest(target)
	if last := b.entries[len(b.entries)-1]; b.size != len(want) || last.end != len(want) {
		t.Errorf("batch: size %d, end %d, want %d", b.size, last.end, len(want))
	}
	var got []byte
	for _, piece := range b.slices() {
		got = append(got, piece...)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("endpoint type %d: the batch's bytes differ from the expected encoding", kind)
	}
	if inOneBuffer := bytes.Equal(b.buf, want); inOneBuffer == (kind == proto.EndpointTCP) {
		t.Errorf("endpoint type %d: in one buffer: %t, want that for all but tcp", kind, inOneBuffer)
	}
}
