package raftnet

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// BatchBytes limits the entry data of one request; Raft limits only the number of entries. A larger entry is sent
	// alone.
	BatchBytes = 512 << 10
	// reportAfter is how long Send keeps sending batches before it returns its progress to Raft. Returning early has a
	// cost, because Raft reads the remaining entries from disk again.
	reportAfter = 500 * time.Millisecond
)

// Exchange sends one request to a follower and waits for the reply.
type Exchange func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error

// Sender sends log entries to one follower. The zero value is ready for use, and it is safe for concurrent use.
type Sender struct {
	rejected atomic.Bool // the follower's log did not match the last request
	failed   atomic.Bool // the last request may or may not have arrived
}

// Send sends a prefix of the request's entries in batches. On success it truncates r.Entries to that prefix, because
// Raft reads the request after the call to update the follower's match index. After an error the request may be sent
// again.
func (s *Sender) Send(r *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse, exchange Exchange) error {
	began := time.Now()
	sent := 0
	for {
		end := sent + batchLen(r.Entries[sent:])
		var answer raft.AppendEntriesResponse
		err := s.sendBatch(slice(r, sent, end), &answer, exchange)
		s.failed.Store(err != nil)
		if err == nil {
			s.rejected.Store(!answer.Success)
		}
		if err != nil || !answer.Success {
			if sent > 0 {
				break // report the progress; Raft's next request will hit the failure again
			}
			*reply = answer
			return err
		}
		*reply, sent = answer, end
		if sent == len(r.Entries) || time.Since(began) >= reportAfter {
			break
		}
	}
	r.Entries = r.Entries[:sent]
	return nil
}

// Refused records that the follower rejected the last failed request, so there is no need to check whether it arrived.
func (s *Sender) Refused() { s.failed.Store(false) }

// sendBatch sends one batch. After a failure or rejection it first probes with an empty request, to avoid sending
// entries that the follower already has or would reject.
func (s *Sender) sendBatch(r *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse, exchange Exchange) error {
	n := len(r.Entries)
	if n > 0 && s.failed.Load() {
		// The follower may have stored the batch, with only the reply lost. The probe is also needed for older
		// releases, which reject a repeat of the first batch after a snapshot because they lack the entry before it.
		if err := exchange(slice(r, n, n), reply); err != nil || reply.Success {
			return err
		}
	}
	if n > 0 && s.rejected.Load() && r.PrevLogEntry > 0 {
		// Raft searches backward for a matching entry one index at a time, so more rejections are likely.
		if err := exchange(slice(r, 0, 0), reply); err != nil || !reply.Success {
			return err
		}
	}
	return exchange(r, reply)
}

// batchLen returns how many of the entries fit in the next batch.
func batchLen(entries []*raft.Log) int {
	size := 0
	for i, e := range entries {
		size += len(e.Data)
		if size > BatchBytes && i > 0 {
			return i
		}
	}
	return len(entries)
}

// slice returns the request that carries r.Entries[from:to].
func slice(r *raft.AppendEntriesRequest, from, to int) *raft.AppendEntriesRequest {
	part := *r
	part.Entries = r.Entries[from:to]
	if from > 0 {
		part.PrevLogEntry, part.PrevLogTerm = r.Entries[from-1].Index, r.Entries[from-1].Term
	}
	return &part
}
