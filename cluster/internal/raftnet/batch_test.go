package raftnet

import (
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// follower accepts requests that continue its log, and records their lengths.
type follower struct {
	last      uint64
	requests  []int
	loseReply int // which request's reply is lost, counting from 1
}

func (f *follower) exchange(r *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	f.requests = append(f.requests, len(r.Entries))
	if reply.Success = r.PrevLogEntry == f.last; reply.Success {
		f.last += uint64(len(r.Entries))
	}
	if len(f.requests) == f.loseReply {
		return io.EOF
	}
	return nil
}

func request(prev uint64, sizes ...int) *raft.AppendEntriesRequest {
	r := &raft.AppendEntriesRequest{PrevLogEntry: prev}
	for i, size := range sizes {
		r.Entries = append(r.Entries, &raft.Log{Index: prev + 1 + uint64(i), Data: make([]byte, size)})
	}
	return r
}

func TestBatchesAreLimitedInBytes(t *testing.T) {
	for name, tc := range map[string]struct {
		loseReply int
		want      []int
	}{
		"all arrive":      {0, []int{2, 1, 3}},
		"a reply is lost": {2, []int{2, 1, 0, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			sizes := []int{BatchBytes / 2, BatchBytes / 2, 2 * BatchBytes, 1, 1, 1}
			f := &follower{loseReply: tc.loseReply}
			var s Sender
			for next := 0; next < len(sizes); { // as Raft does
				r := request(uint64(next), sizes[next:]...)
				var reply raft.AppendEntriesResponse
				if err := s.Send(r, &reply, f.exchange); errors.Is(err, io.EOF) {
					continue
				}
				if next += len(r.Entries); !reply.Success || uint64(next) > f.last {
					t.Fatalf("success = %v up to index %d, but the follower's log ends at %d", reply.Success, next, f.last)
				}
			}
			if !slices.Equal(f.requests, tc.want) {
				t.Errorf("requests of %v entries, want %v", f.requests, tc.want)
			}
		})
	}
}

func TestSenderProbesWithEmptyRequestsAfterARejection(t *testing.T) {
	f := &follower{last: 5}
	var s Sender
	for prev := uint64(8); prev >= 5; prev-- {
		var reply raft.AppendEntriesResponse
		if err := s.Send(request(prev, 1), &reply, f.exchange); err != nil || reply.Success != (prev == 5) {
			t.Fatalf("after entry %d: success %v, %v", prev, reply.Success, err)
		}
	}
	if want := []int{1, 0, 0, 0, 1}; !slices.Equal(f.requests, want) {
		t.Errorf("requests of %v entries, want %v", f.requests, want)
	}
}
