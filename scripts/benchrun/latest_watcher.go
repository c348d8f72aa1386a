package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"
)

const valueSize = 100

// newValue returns a value that begins with the number of its key and its version. Versions start at 1.
func newValue(key int, version uint32) []byte {
	value := make([]byte, valueSize)
	binary.LittleEndian.PutUint32(value, uint32(key))
	binary.LittleEndian.PutUint32(value[4:], version)
	return value
}

// watcher records the values that one subscriber receives. It is safe for concurrent use.
type watcher struct {
	mu       sync.Mutex
	versions []uint32 // by key
	updates  int      // values received since expect, without repeats
	err      error    // set if a key went back to an older version

	wanted   uint32
	missing  int            // keys that do not have the wanted version yet
	complete chan time.Time // receives the time at which missing became 0
}

func newWatcher(keys int) *watcher { return &watcher{versions: make([]uint32, keys)} }

// expect sets what await waits for: a version of a number of keys. No key may have that version yet.
func (w *watcher) expect(version uint32, keys int) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.wanted = version
	w.missing = keys
	w.updates = 0
	w.complete = make(chan time.Time, 1)
}

func (w *watcher) receive(value []byte) {
	key, version := binary.LittleEndian.Uint32(value), binary.LittleEndian.Uint32(value[4:])

	w.mu.Lock()
	defer w.mu.Unlock()

	if version < w.versions[key] {
		w.err = fmt.Errorf("key %d went back from version %d to %d", key, w.versions[key], version)
	}
	if version <= w.versions[key] {
		return
	}

	w.versions[key] = version
	w.updates++
	if version != w.wanted {
		return
	}

	w.missing--
	if w.missing == 0 {
		w.complete <- time.Now()
	}
}

// await returns when the last expected value arrived, and how many updates did. It must not run beside expect.
func (w *watcher) await(ctx context.Context) (end time.Time, updates int, err error) {
	select {
	case end = <-w.complete:
	case <-ctx.Done():
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	if end.IsZero() {
		return end, w.updates, fmt.Errorf("a watcher lacks the last value of %s: %w", counted(w.missing, "key"), ctx.Err())
	}
	return end, w.updates, w.err
}
