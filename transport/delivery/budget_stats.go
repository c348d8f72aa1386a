package delivery

import (
	"cmp"
	"slices"
	"time"
)

// BudgetStats is a snapshot of a [Budget]. Sizes are in bytes.
type BudgetStats struct {
	Memory, MemoryLimit int64
	// SpoolLimit is the configured size, or less if free disk space is short.
	Spool, SpoolLimit int64
	// SpoolErrors counts failed disk operations and corrupt records.
	SpoolErrors uint64
	// Refused counts the publishes that durable topics did not accept.
	Refused uint64
	// Backlogs lists the queues that have waiting events, largest first.
	Backlogs []Backlog
}

// Backlog describes the events waiting in one queue.
type Backlog struct {
	// Kind, Topic and Name are copied from the queue's [Owner].
	Kind, Topic, Name string
	// Client and Address are the results of [Owner.Client].
	Client, Address string
	Events          int
	// Bytes is the accounted size of the events, of which SpooledBytes are on disk.
	Bytes, SpooledBytes int
	// Age is how long the oldest event has been waiting.
	Age time.Duration
}

// Stats returns the budget's current usage.
func (b *Budget) Stats() BudgetStats {
	s := BudgetStats{SpoolErrors: b.health.errors.Load(), Refused: b.health.allRefusals.Load()}
	s.Memory, s.MemoryLimit = b.Memory()
	s.Spool, s.SpoolLimit = b.store.Spool()
	now := b.Now()
	var waiting []*Queue
	if s.Memory+s.Spool > 0 { // finding them visits every queue
		waiting = b.backlogged()
	}
	for _, q := range waiting {
		q.owner.Lock.Lock()
		at, found := q.Oldest()
		backlog := Backlog{
			Kind: q.owner.Kind, Topic: q.owner.Topic, Name: q.owner.Name,
			Events: q.Waiting(), Bytes: q.Bytes(), SpooledBytes: q.cursor.SpooledBytes(),
			Age: time.Duration(max(0, now-at)),
		}
		q.owner.Lock.Unlock()
		if found {
			reader := q.owner.party()
			backlog.Client, backlog.Address = reader.client, reader.address
			s.Backlogs = append(s.Backlogs, backlog)
		}
	}
	for _, saved := range b.savedBacklogs() {
		if at, found := saved.cursor.Oldest(); found {
			whose, state := saved.describe(), saved.cursor.State()
			s.Backlogs = append(s.Backlogs, Backlog{
				Kind: whose.Kind, Topic: whose.Topic, Name: whose.Name,
				Events: state.Events, Bytes: state.Bytes, SpooledBytes: state.Bytes, Age: time.Duration(max(0, now-at)),
			})
		}
	}
	slices.SortFunc(s.Backlogs, func(a, b Backlog) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Name, b.Name))
	})
	return s
}
