package delivery

import (
	"sync/atomic"
	"time"

	"floe/transport/delivery/internal/spool"
)

const (
	// maxFile limits the size of a spool file.
	maxFile = 4 << 20
	// minShared is the shortest range of another queue's file that is worth sharing. Shorter ranges are written again,
	// to keep the list of runs small.
	minShared = 8 << 10
)

// location is an event's position in the spool.
type location struct {
	file   *spool.File
	offset int64
	tag    uint64
}

// spill moves the oldest events of a queue's tail to the spool. They stay in the queue during the write, so that a hung
// disk does not delay their delivery. scratch is a reusable buffer.
func (b *Budget) spill(q *Queue, scratch *[]slot) error {
	q.owner.Lock.Lock()
	*scratch = b.fileOf(&q.tail, (*scratch)[:0])
	batch, popped := *scratch, q.tail.popped
	q.owner.Lock.Unlock()

	runs, err := b.store(batch)
	if err != nil {
		*scratch = nil // a hung write may still read it
		return err
	}

	q.owner.Lock.Lock()
	defer q.owner.Lock.Unlock()
	gone := q.tail.popped - popped // events taken or dropped during the write
	for _, r := range runs {
		for ; gone > 0 && r.Events > 0; gone-- {
			ev := batch[0].ev
			r.From, r.Events, r.Bytes = r.From+spool.Size(len(ev.Tail)), r.Events-1, r.Bytes-ev.size()
			r.Extra -= ev.Count() - 1
			batch = batch[1:]
		}
		if r.Events == 0 {
			r.File.Release()
			continue
		}
		r.At = q.tail.front().at
		for range r.Events {
			b.release(q.tail.popFront().ev)
		}
		q.appendRun(r)
	}
	return nil
}

// fileOf appends one file's worth of the oldest events of d to batch, and at least one event.
func (b *Budget) fileOf(d *deque, batch []slot) []slot {
	space := min(maxFile, b.config.Memory/16, b.capacity.Load()/16)
	for s := range d.all() {
		space -= int64(s.ev.size())
		if space < 0 && len(batch) > 0 {
			break
		}
		s.ev.Keep()
		batch = append(batch, s)
	}
	return batch
}

// store returns runs that hold the batch, in order. It shares events that were already spooled for another queue, and
// writes the rest to one new file.
func (b *Budget) store(batch []slot) ([]*spool.Run, error) {
	var runs []*spool.Run
	var fresh [][]slot
	size := int64(0)
	for rest := batch; len(rest) > 0; {
		var r *spool.Run
		if len(runs) == 0 || shareable(rest) {
			r = sharedRun(rest)
		}
		if r == nil {
			r = &spool.Run{Extent: spool.Extent{From: size, To: size}, At: rest[0].at}
			for extend(r, rest[0].ev); r.Events < len(rest) && !shareable(rest[r.Events:]); {
				extend(r, rest[r.Events].ev)
			}
			fresh, size = append(fresh, rest[:r.Events]), r.To
		}
		runs, rest = append(runs, r), rest[r.Events:]
	}
	if size == 0 {
		return runs, nil
	}
	file, err := b.write(fresh, size)
	for _, r := range runs {
		if err != nil && r.File != nil {
			r.File.Release()
		} else if err == nil && r.File == nil && file.Retain() {
			r.File = file
		}
	}
	if err != nil {
		return nil, err
	}
	locate(fresh, file)
	file.Release()
	return runs, nil
}

func extend(r *spool.Run, ev *Event) {
	r.To += spool.Size(len(ev.Tail))
	r.Events++
	r.Extra += ev.Count() - 1
	r.Bytes += ev.size()
}

// storedRun returns the longest prefix of batch that is contiguous in the spool, stopping once it reaches limit bytes.
// It takes no reference to the file.
func storedRun(batch []slot, limit int) (r spool.Run) {
	first := batch[0].ev.stored
	if first == nil || !first.file.Live() {
		return r
	}
	r = spool.Run{Extent: spool.Extent{File: first.file, From: first.offset, To: first.offset}, At: batch[0].at}
	for _, s := range batch {
		if at := s.ev.stored; at == nil || *at != (location{r.File, r.To, s.tag}) || r.Bytes >= limit {
			break
		}
		extend(&r, s.ev)
	}
	return r
}

// shareable reports whether the prefix of batch that is already spooled is long enough to share.
func shareable(batch []slot) bool {
	r := storedRun(batch, minShared)
	return r.Bytes >= minShared || r.Events == len(batch)
}

// sharedRun returns a run for the prefix of batch that is already spooled, or nil if there is none.
func sharedRun(batch []slot) *spool.Run {
	if r := storedRun(batch, maxFile); r.Events > 0 && r.File.Retain() {
		return &r
	}
	return nil
}

// locate records where events were written, for the other queues that hold them.
func locate(written [][]slot, file *spool.File) {
	offset := int64(0)
	for _, part := range written {
		for _, s := range part {
			if atomic.LoadInt32(&s.ev.refs)&queued > 1 {
				s.ev.stored = &location{file, offset, s.tag}
			}
			offset += spool.Size(len(s.ev.Tail))
		}
	}
}

// write stores the events in a new file of the given size.
func (b *Budget) write(parts [][]slot, size int64) (*spool.File, error) {
	switch need, capacity := spool.Footprint(size), b.capacity.Load(); {
	case b.config.SpoolBytes == 0:
		return nil, errSpoolOff
	case need > capacity:
		return nil, errNoFit
	case need > capacity-b.spool.Used():
		return nil, errSpoolFull
	case time.Now().Before(b.retryAt):
		return nil, b.writeErr
	}
	records := func(yield func(spool.Record) bool) {
		for _, part := range parts {
			for _, s := range part {
				if !yield(s.record()) {
					return
				}
			}
		}
	}
	var file *spool.File
	err := b.writes.do(func() (err error) { file, err = b.spool.Write(records); return err }, func() { file.Release() })
	if err != nil {
		b.writeErr, b.retryAt = err, time.Now().Add(recheck)
		b.health.failed(err)
		return nil, err
	}
	return file, nil
}

func (s slot) record() spool.Record {
	if s.ev.IsBundle() {
		return spool.Record{At: s.at, Tag: s.tag | bundleTag, Cost: s.ev.bundled, Data: s.ev.Tail}
	}
	return spool.Record{At: s.at, Tag: s.tag, Cost: s.ev.Cost, Data: s.ev.Tail}
}
