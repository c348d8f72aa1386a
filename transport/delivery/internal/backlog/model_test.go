package backlog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func eachSeed(t *testing.T, seeds uint64, test func(*testing.T, *rand.Rand)) {
	if needs.Soaking("long") {
		seeds *= 30
	} else if testing.Short() {
		seeds = (seeds + 7) / 8
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

// model runs random steps on a rig, and records what each reader may still get.
type model struct {
	*rig
	random *rand.Rand

	mu       sync.Mutex
	accepted []time.Time   // by event number
	owed     [][]int       // by reader
	received [][]int       // by reader
	taken    [][]time.Time // by reader, for each event that it took
	skipped  []int         // by reader: owed events that never came
	images   []image
}

// image is a disk after a crash.
type image struct {
	disk  *crashfs.FS
	at    time.Time
	owed  [][]int
	taken [][]time.Time
}

func newModel(random *rand.Rand, readers int) *model {
	return &model{random: random, received: make([][]int, readers),
		owed: make([][]int, readers), taken: make([][]time.Time, readers), skipped: make([]int, readers)}
}

// crashEvery records a crash after one in n disk operations.
func (m *model) crashEvery(n int) {
	random, disk := rand.New(rand.NewPCG(m.random.Uint64(), 0)), m.disk
	disk.On(crashfs.Changed, func(string) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if random.IntN(n) == 0 {
			torn := []*rand.Rand{nil, random}[random.IntN(2)]
			m.images = append(m.images, image{disk.Crash(torn), time.Now(), slices.Clone(m.owed), slices.Clone(m.taken)})
		}
		return nil
	})
}

// add appends an event for one reader, or for all if only is negative.
func (m *model) add(only, size int) {
	m.mu.Lock()
	n := len(m.accepted)
	m.accepted = append(m.accepted, time.Now())
	for i := range m.owed {
		if only < 0 || only == i {
			m.owed[i] = append(m.owed[i], n)
		}
	}
	m.mu.Unlock()
	if only < 0 {
		m.publish(n, n+1, size)
	} else {
		m.emit(n, n+1, size, m.readers[only].Append)
	}
}

// poll takes up to n events and records them in one step, so that no crash sees events that are taken but still owed.
func (m *model) poll(i, n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.record(i, m.readers[i].poll(n))
}

func (m *model) receive(i int, got []int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.record(i, got)
}

func (m *model) record(i int, got []int) {
	m.received[i] = append(m.received[i], got...)
	for _, n := range got {
		at, found := slices.BinarySearch(m.owed[i], n)
		if !found {
			m.t.Fatalf("reader %d got %d, but is owed %s", i, n, ranges(m.owed[i]))
		}
		m.owed[i], m.skipped[i], m.taken[i] = m.owed[i][at+1:], m.skipped[i]+at, append(m.taken[i], time.Now())
	}
}

// run publishes and takes at rates that change every second.
func (m *model) run(ticks, maxSize int, extra func()) {
	in, out := 0, make([]int, len(m.readers))
	for tick := range ticks {
		if tick%20 == 0 {
			in = []int{0, 1, 6, 6}[m.random.IntN(4)]
			for i := range out {
				out[i] = []int{0, 0, 1, 3, 20}[m.random.IntN(5)]
			}
		}
		for range in {
			m.add(m.random.IntN(12)-10, 4+m.random.IntN(maxSize))
		}
		for i, n := range out {
			m.poll(i, n)
		}
		extra()
		time.Sleep(50 * time.Millisecond)
	}
}

// checkImages starts a process on each image. If bounded is set, it also checks how much is lost.
func (m *model) checkImages(bounded bool) {
	m.Close()
	m.disk.On(crashfs.Changed, nil)
	virtual.Wait()
	for _, image := range m.images {
		after := open(m.t, image.disk, len(m.owed), Config{Sync: -1})
		for i, r := range after.readers {
			got := r.drain()
			if !bounded { // dropped events come back if the manifest could not be written
				received := m.received[i][:len(image.taken[i])]
				if slices.ContainsFunc(got, func(n int) bool { _, twice := slices.BinarySearch(received, n); return twice }) ||
					!slices.IsSorted(got) {
					m.t.Fatalf("after a crash at %v, reader %d got %s after %s", image.at, i, ranges(got), ranges(received))
				}
				continue
			}
			rest, lost := got, 0
			for _, n := range image.owed[i] {
				if len(rest) > 0 && rest[0] == n {
					rest = rest[1:]
				} else if image.at.Sub(m.accepted[n]) > time.Second {
					lost++
				}
			}
			const inFlight = 5
			old, _ := slices.BinarySearchFunc(image.taken[i], image.at.Add(-2*time.Second), time.Time.Compare)
			if allowed := len(image.taken[i]) - old + inFlight; len(rest) > 0 || lost > allowed {
				m.t.Fatalf("after a crash at %v, reader %d got %s of %s; it lost %d old events and may lose %d",
					image.at, i, ranges(got), ranges(image.owed[i]), lost, allowed)
			}
		}
		after.Close()
	}
}

func TestCrashAfterEveryOperationRepeatsNothingAndKeepsTheBound(t *testing.T) {
	eachSeed(t, 2, func(t *testing.T, random *rand.Rand) {
		m, disk := newModel(random, 3), crashfs.New()
		disk.On(crashfs.Sync, func(string) error { time.Sleep(10 * time.Millisecond); return nil })
		for range 2 {
			m.rig = open(t, disk, 3, Config{SpoolBytes: 256 << 10, Memory: []int64{16 << 10, 1 << 20}[random.IntN(2)]})
			m.crashEvery(1)
			m.run(80, 100, func() {})
			if _, _, err := m.Save(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		m.checkImages(true)
		last := m.afterCrash()
		for i, r := range last.readers {
			if r.expect(m.owed[i]); m.skipped[i] > 0 {
				t.Errorf("reader %d lost %d events without a crash", i, m.skipped[i])
			}
		}
		last.expectEmpty()
	})
}

// Memory and spool overflow, operations fail and hang, and events are returned, trimmed and exported.
func TestFaultsRepeatNothingAndCountEveryLoss(t *testing.T) {
	eachSeed(t, 6, func(t *testing.T, random *rand.Rand) {
		m := newModel(random, 3)
		m.rig = open(t, crashfs.New(), 3, Config{SpoolBytes: []int64{96 << 10, 1 << 20}[random.IntN(2)], Memory: 48 << 10})
		m.crashEvery(40)
		var failing, hanging atomic.Int32
		for op := crashfs.Open; op < crashfs.Changed; op++ {
			m.disk.On(op, func(string) error {
				if hanging.CompareAndSwap(1<<op, 0) {
					time.Sleep(12 * time.Second)
				}
				if failing.Load()&(1<<op) != 0 {
					return syscall.EIO
				}
				return nil
			})
		}
		trimmed := make([]int, 3)
		m.run(600, 600, func() {
			i := random.IntN(3)
			switch r := m.readers[i]; random.IntN(100) {
			case 0, 1:
				failing.Store(1 << random.IntN(int(crashfs.Changed)))
			case 2, 3:
				failing.Store(0)
			case 4:
				hanging.Store(1 << random.IntN(20))
			case 5, 6, 7, 8:
				r.Return(r.Take(nil, 5, 1<<20))
			case 9:
				trimmed[i] += r.Trim(random.IntN(3), random.IntN(200), random.IntN(50_000))
			case 10:
				for i, got := range m.export(random.IntN(50)) {
					m.receive(i, got)
				}
			}
		})
		failing.Store(0)
		hanging.Store(0)
		time.Sleep(15 * time.Second)
		for i, r := range m.readers {
			m.receive(i, r.drain())
			virtual.Wait()
			reported, _ := r.losses()
			if missing := m.skipped[i] + len(m.owed[i]) - trimmed[i]; missing != reported || missing != int(r.State().Lost) {
				t.Errorf("reader %d misses %d events; %d are reported and %d counted", i, missing, reported, r.State().Lost)
			}
		}
		if m.corrupt.Load() > 0 {
			t.Error("intact events were taken for corrupt")
		}
		m.expectEmpty()
		m.checkImages(false)
	})
}

func (g *rig) cursors() (all []*Cursor) {
	for _, r := range g.readers {
		all = append(all, r.Cursor)
	}
	return all
}

// export removes the first events of all readers, and returns them by reader. It returns nil after an error.
func (g *rig) export(events int) [][]int {
	x := g.NewExport(1 << 20)
	runs, err := x.Add(g.t.Context(), g.cursors(), events)
	if err == nil {
		_, err = x.Remove()
	}
	if err != nil {
		return nil
	}
	got := make([][]int, len(g.readers))
	for _, run := range runs {
		for _, s := range run.Shares {
			i := slices.Index(g.cursors(), s.Cursor)
			got[i] = append(got[i], numbersOf(run.Entries[s.From:s.To])...)
		}
	}
	return got
}
