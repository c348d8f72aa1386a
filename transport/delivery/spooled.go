package delivery

import "floe/transport/delivery/internal/spool"

// runBytes is the memory that a queue takes for each of its runs.
const runBytes = 80

// spooled is the part of a queue that is on disk.
type spooled struct {
	runs          []*spool.Run // oldest first; none is empty
	events, bytes int
	extra         int  // see spool.Run.Extra
	reading       bool // a read of the first run has been requested
}

// appendRun adds events after those in the spool. It takes over the run's
// reference to its file.
func (q *Queue) appendRun(r *spool.Run) {
	s := &q.spooled
	s.events += r.Events
	s.extra += r.Extra
	s.bytes += r.Bytes
	if len(s.runs) == 0 {
		q.budget.spooling.Add(1)
	}
	s.runs = append(s.runs, r)
	q.budget.charge(runBytes)
}

// shrinkRun removes events from the front of the first run, and removes the run once it is empty.
func (q *Queue) shrinkRun(events, bytes int) {
	s := &q.spooled
	r := s.runs[0]
	r.Events -= events
	if r.Events == 0 || bytes > r.Bytes {
		bytes = r.Bytes
	}
	r.Bytes -= bytes
	s.events -= events
	s.bytes -= bytes
	if r.Events > 0 {
		return
	}
	q.drop(r.Extra, QueueFull) // the remaining events of bundles that were dropped unread
	s.extra -= r.Extra
	r.File.Release()
	q.budget.refund(runBytes)
	s.runs[0] = nil
	s.runs = s.runs[1:]
	if len(s.runs) == 0 {
		s.runs = nil
		q.budget.spooling.Add(-1)
	}
}

// dropSpooled drops n events of the first run without reading them. It assumes that they have the run's average size.
func (q *Queue) dropSpooled(n int, reason Reason) {
	r := q.spooled.runs[0]
	r.Skip += n
	q.shrinkRun(n, r.Bytes/r.Events*n)
	q.drop(n, reason)
}

// readAhead requests more spooled events when few are left in memory.
func (q *Queue) readAhead() {
	if s := &q.spooled; s.events > 0 && !s.reading && int64(q.head.bytes) < q.budget.readSize()/2 {
		s.reading = true
		q.budget.requestRead(q)
	}
}

// readBack moves the records at the start of the first run into memory.
func (q *Queue) readBack(records []spool.Record) {
	r := q.spooled.runs[0]
	events := make([]Event, len(records))
	for i := 0; i < len(records) && r.Events > 0; i++ {
		record, ev := &records[i], &events[i]
		r.From, r.At = r.From+spool.Size(len(record.Data)), record.At
		ev.Tail, ev.Cost = record.Data, record.Cost
		if record.Tag&bundleTag != 0 {
			ev.bundled, ev.Cost = record.Cost, 0
			r.Extra -= ev.Count() - 1
			q.spooled.extra -= ev.Count() - 1
		}
		if r.Skip > 0 {
			r.Skip--
			q.drop(ev.Count()-1, QueueFull)
			continue
		}
		q.budget.retain(ev)
		q.head.pushBack(slot{ev, record.At, record.Tag &^ bundleTag})
		q.shrinkRun(1, ev.size())
	}
}

// skipUnreadable drops the first record of the first run and continues at offset next. If next is 0, it drops the
// entire run.
func (q *Queue) skipUnreadable(next int64) {
	r := q.spooled.runs[0]
	if next == 0 {
		q.dropSpooled(r.Events, QueueFull)
		return
	}
	if r.Skip == 0 {
		q.dropSpooled(1, QueueFull)
	}
	r.From, r.Skip = next, r.Skip-1
}
