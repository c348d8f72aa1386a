package backlog

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/transport/delivery/internal/spool/crashfs"
)

// rig is one process with a store and one surviving log. Its events carry ascending numbers.
type rig struct {
	*Store
	t       *testing.T
	disk    *crashfs.FS
	log     *Log
	readers []*testReader
	saved   []Saved

	failures, corrupt, full atomic.Int64
}

type testReader struct {
	*Cursor
	rig     *rig
	name    int
	changed chan struct{}

	mu    sync.Mutex
	lost  int
	cause error
}

func (r *testReader) Owner() json.RawMessage { return []byte(strconv.Itoa(r.name)) }

func (r *testReader) Changed() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

func (r *testReader) Lost(events int, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lost, r.cause = r.lost+events, cause
}

func (r *testReader) losses() (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost, r.cause
}

// open starts a process with that many readers, which adopt their saved backlogs. A negative Sync means none.
func open(t *testing.T, disk *crashfs.FS, readers int, c Config) *rig {
	t.Helper()
	g := &rig{t: t, disk: disk}
	g.Store = New(Config{
		Wall: c.Wall, Beside: c.Beside,
		FS: disk, Memory: cmp.Or(c.Memory, 256<<20), SpoolBytes: cmp.Or(c.SpoolBytes, 1<<30),
		Sync: max(0, cmp.Or(c.Sync, time.Second)), Stall: 5 * time.Second, LostSaved: func([]byte, int, error) {},
		Failed: func(error) { g.failures.Add(1) }, Corrupt: func() { g.corrupt.Add(1) }, Full: func() { g.full.Add(1) },
	})
	found, err := g.Open()
	if err != nil || found.Corrupt != nil {
		t.Fatal(err, found.Corrupt)
	}
	t.Cleanup(g.Close)
	g.log = g.NewLog(true)
	for range readers {
		g.follow(g.log)
	}
	g.saved = found.Saved
	g.adoptSaved()
	return g
}

func (g *rig) adoptSaved() {
	for _, saved := range g.saved {
		if name, _ := strconv.Atoi(string(saved.Owner)); name < len(g.readers) {
			g.readers[name].Adopt(saved.Cursor)
		}
	}
}

func (g *rig) follow(l *Log) *testReader {
	r := &testReader{rig: g, name: len(g.readers), changed: make(chan struct{}, 1)}
	r.Cursor, g.readers = l.Follow(r), append(g.readers, r)
	return r
}

// afterCrash returns the process that would follow a power loss now.
func (g *rig) afterCrash() *rig { return open(g.t, g.disk.Crash(nil), len(g.readers), Config{}) }

// emit passes events with the given numbers to add.
func (g *rig) emit(from, to, size int, add func(Entry)) {
	for n := from; n < to; n++ {
		ev := Borrow(0, size)
		ev.Tail = binary.BigEndian.AppendUint32(ev.Tail, uint32(n))[:size]
		add(Entry{Event: ev, At: g.Now()})
		if ev.Congested() {
			g.AwaitMemory()
		}
		ev.Release()
	}
}

func (g *rig) publish(from, to, size int) {
	g.emit(from, to, size, func(e Entry) { g.log.Append(e, nil) })
}

func numbersOf(entries []Entry) (numbers []int) {
	for _, e := range entries {
		numbers = append(numbers, int(binary.BigEndian.Uint32(e.Event.Tail)))
	}
	return numbers
}

func sequence(from, to int) (numbers []int) {
	for n := from; n < to; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

// poll takes up to n events without waiting.
func (r *testReader) poll(n int) []int {
	entries := r.Take(nil, n, 1<<30)
	defer r.rig.releaseAll(entries)
	r.Confirm(entries)
	return numbersOf(entries)
}

// take takes up to n events. Like a sender, it tries again only when it is told to.
func (r *testReader) take(n int) (got []int) {
	r.rig.t.Helper()
	for {
		got = append(got, r.poll(n-len(got))...)
		if len(got) == n || r.State().Events == 0 {
			return got
		}
		select {
		case <-r.changed:
		case <-time.After(10 * time.Minute):
			r.rig.t.Fatalf("reader %d is stuck with %d events", r.name, r.State().Events)
		}
	}
}

func (r *testReader) drain() []int { return r.take(1 << 30) }

func (r *testReader) expect(want ...[]int) {
	r.rig.t.Helper()
	if got, all := r.drain(), slices.Concat(want...); !slices.Equal(got, all) {
		r.rig.t.Fatalf("reader %d got %s, want %s", r.name, ranges(got), ranges(all))
	}
}

func ranges(numbers []int) (text string) {
	for i, n := range numbers {
		if i == 0 || n != numbers[i-1]+1 {
			text += " " + strconv.Itoa(n)
		} else if i+1 == len(numbers) || numbers[i+1] != n+1 {
			text += "-" + strconv.Itoa(n)
		}
	}
	return "[" + text + " ]"
}

func (g *rig) expectEmpty() {
	g.t.Helper()
	time.Sleep(3 * time.Second)
	files, _ := g.disk.List()
	delete(files, "manifest.new")
	if used, _ := g.Spool(); used != 0 || g.Memory() != 0 || len(files) > 0 || g.caches.Load() != 0 {
		g.t.Errorf("%d bytes of memory and %d of the spool are left, in %v", g.Memory(), used, files)
	}
}
