package raftnet

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/scripts/floetest/virtual"
)

const writeTime = time.Second

// disk takes writeTime for each append.
type disk struct {
	*raft.InmemStore
	batches []int
	err     error
}

func (*disk) StageCommitIndex(uint64) error   { return nil }
func (*disk) GetCommitIndex() (uint64, error) { return 0, nil }

func (d *disk) StoreLogs(entries []*raft.Log) error {
	if time.Sleep(writeTime); d.err != nil {
		return d.err
	}
	d.batches = append(d.batches, len(entries))
	return d.InmemStore.StoreLogs(entries)
}

func open(leads *bool) (*AsyncLog, *disk) {
	d := &disk{InmemStore: raft.NewInmemStore()}
	return NewAsyncLog(d, func() bool { return *leads }), d
}

func stored(l *AsyncLog, index uint64) bool {
	ok, _, _ := l.Stored(index)
	return ok
}

func TestPendingEntriesAreReadableAndShareAWrite(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, d := open(new(true))
		for i := range uint64(4) {
			l.StoreLog(&raft.Log{Index: i + 1})
			virtual.Wait()
		}
		time.Sleep(writeTime * 3 / 2)
		if last, _ := l.LastIndex(); last != 4 || !stored(l, 1) || stored(l, 2) {
			t.Errorf("after one write: last index %d, stored %t and %t", last, stored(l, 1), stored(l, 2))
		}
		for i := range uint64(6) {
			var e raft.Log
			if err := l.GetLog(i, &e); (err == nil && e.Index == i) != (i >= 1 && i <= 4) {
				t.Errorf("entry %d: got %d, %v", i, e.Index, err)
			}
		}
		if err := l.Flush(); err != nil || !stored(l, 4) || !slices.Equal(d.batches, []int{1, 3}) {
			t.Errorf("writes of %v entries, %v", d.batches, err)
		}
	})
}

func TestOtherWritesWaitForPendingEntries(t *testing.T) {
	var leads bool
	for name, write := range map[string]func(*AsyncLog) error{
		"term":          func(l *AsyncLog) error { return l.SetUint64([]byte("k"), 1) },
		"vote":          func(l *AsyncLog) error { return l.Set([]byte("k"), nil) },
		"deletion":      func(l *AsyncLog) error { return l.DeleteRange(7, 8) },
		"configuration": func(l *AsyncLog) error { return l.StoreLog(&raft.Log{Index: 2, Type: raft.LogConfiguration}) },
		"as a follower": func(l *AsyncLog) error { leads = false; return l.StoreLog(&raft.Log{Index: 2}) },
	} {
		virtual.Test(t, func(t *testing.T) {
			leads = true
			l, _ := open(&leads)
			l.StoreLog(&raft.Log{Index: 1})
			if err := write(l); err != nil || !stored(l, 2) {
				t.Errorf("%s: returned with entries pending, %v", name, err)
			}
			l.Flush()
		})
	}
}

func TestPendingEntriesAreLimited(t *testing.T) {
	for size, fit := range map[int]uint64{0: maxPendingEntries, maxPendingBytes / 2: 2} {
		virtual.Test(t, func(t *testing.T) {
			l, _ := open(new(true))
			began := time.Now()
			for i := uint64(1); i <= fit+1; i++ {
				l.StoreLog(&raft.Log{Index: i, Data: make([]byte, size)})
				if waited := time.Since(began) > 0; waited != (i > fit) {
					t.Errorf("entry %d of %d bytes: StoreLog blocked = %t, want the opposite", i, size, waited)
				}
			}
			l.Flush()
		})
	}
}

func TestFailedAppendIsFinal(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, d := open(new(true))
		broken := errors.New("input/output error")
		d.err = broken
		l.StoreLog(&raft.Log{Index: 1})
		if err := l.Flush(); err != broken || !l.Failed() || stored(l, 1) {
			t.Errorf("got %v, stored %t", err, stored(l, 1))
		}
		d.err = nil
		if err := l.StoreLog(&raft.Log{Index: 2}); err != broken {
			t.Errorf("append after a failed write = %v, want that failure", err)
		}
	})
}
