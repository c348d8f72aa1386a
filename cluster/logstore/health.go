package logstore

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"floe/cluster/wake"
)

// slots is the number of concurrent operations that are timed. Further operations are not timed, which is harmless
// because only the oldest operation matters.
const slots = 64

// Health tracks the state of a node's storage, which is in service until the first error and permanently out of service
// afterwards. It also tracks how long the oldest operation has been running. A node's Store and Snapshots share one
// Health. It is safe for concurrent use; create it with [NewHealth].
type Health struct {
	onFailure func(*FailedError)
	once      sync.Once
	failed    atomic.Pointer[FailedError]
	done      chan struct{}
	active    chan struct{}
	base      time.Time
	started   [slots]atomic.Int64 // start times in nanoseconds since base, plus 1; 0 marks a free slot
}

// NewHealth returns a Health that is in service. onFailure, if not nil, is called once by the goroutine that hit the
// first error, which is often one of Raft's. It must not block or call Raft; do such work after Done is closed.
func NewHealth(onFailure func(*FailedError)) *Health {
	return &Health{onFailure: onFailure, done: make(chan struct{}), active: make(chan struct{}, 1), base: time.Now()}
}

// Err returns nil while the storage is in service, then a *FailedError.
func (h *Health) Err() error {
	if f := h.failed.Load(); f != nil {
		return f
	}
	return nil
}

// Done is closed at the first error.
func (h *Health) Done() <-chan struct{} { return h.done }

// Active returns a channel that is signaled when an operation begins. It lets a single watchdog sleep while the storage
// is idle.
func (h *Health) Active() <-chan struct{} { return h.active }

// Stalled returns how long the oldest unfinished operation has been running, or 0 if there is none. A watchdog compares
// it with --disk-stall.
func (h *Health) Stalled() time.Duration {
	var oldest int64
	for i := range h.started {
		if t := h.started[i].Load(); t != 0 && (oldest == 0 || t < oldest) {
			oldest = t
		}
	}
	if oldest == 0 {
		return 0
	}
	return max(time.Since(h.base)-time.Duration(oldest-1), 0)
}

// Fail takes the storage out of service as if op had failed with err. Only the first call has an effect; every call
// returns the first error.
func (h *Health) Fail(op string, err error) error {
	h.once.Do(func() {
		f := &FailedError{Op: op, Err: err}
		h.failed.Store(f)
		close(h.done)
		if h.onFailure != nil {
			h.onFailure(f)
		}
	})
	return h.Err()
}

// do runs and times fn, unless the storage is out of service. A panic, or any error except "not found", takes the
// storage out of service.
func (h *Health) do(op string, fn func() error) error {
	if err := h.Err(); err != nil {
		return err
	}
	slot := h.begin()
	err := protect(fn)
	h.end(slot)
	if err != nil && !isNotFound(err) {
		return h.Fail(op, err)
	}
	if failed := h.Err(); failed != nil {
		return failed // another operation failed meanwhile, so do not acknowledge this one
	}
	return err
}

func (h *Health) begin() int {
	now := int64(time.Since(h.base)) + 1
	for i := range h.started {
		if h.started[i].CompareAndSwap(0, now) {
			wake.Signal(h.active).Notify()
			return i
		}
	}
	return -1
}

func (h *Health) end(slot int) {
	if slot >= 0 {
		h.started[slot].Store(0)
	}
}

// isNotFound reports whether err only means that an entry or key does not exist.
func isNotFound(err error) bool {
	return errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, raftboltdb.ErrKeyNotFound)
}

// protect converts a panic or memory fault in fn to an error. bbolt panics on corrupt pages, and faults when it reads a
// truncated file through its memory map.
func protect(fn func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = &panicError{value: p}
		}
	}()
	return fn()
}

// panicError wraps a panic in the database.
type panicError struct{ value any }

func (e *panicError) Error() string { return fmt.Sprintf("database panicked: %v", e.value) }
