package lab_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// diskStats counts the operations of writeLoop since its start.
type diskStats struct {
	Writes, FailedWrites, Syncs, FailedSyncs int
	Last                                     time.Duration // the duration of the last sync
	Error                                    string        // the last error
}

// diskWriter returns a stand-in for floe: this test binary, which TestMain then directs to writeLoop.
func diskWriter(t *testing.T) string {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("LAB_DISK_WRITER", "yes") // nodes inherit it
	return program
}

// writeLoop keeps writing and syncing a file next to the data directory, os.Args[3], and publishes its diskStats there.
func writeLoop() {
	f, err := os.Create(os.Args[3] + ".scratch")
	if err != nil {
		return
	}
	var stats diskStats
	for start := time.Now(); time.Since(start) < time.Minute; time.Sleep(2 * time.Millisecond) {
		if _, err := f.WriteAt([]byte("x"), 0); err != nil {
			stats.FailedWrites, stats.Error = stats.FailedWrites+1, err.Error()
		} else {
			stats.Writes++
		}
		began := time.Now()
		if err := f.Sync(); err != nil {
			stats.FailedSyncs, stats.Error = stats.FailedSyncs+1, err.Error()
		} else {
			stats.Syncs++
		}
		stats.Last = time.Since(began)
		b, err := json.Marshal(stats)
		if err != nil || os.WriteFile(os.Args[3]+".next", b, 0o644) != nil || os.Rename(os.Args[3]+".next", os.Args[3]+".stats") != nil {
			return
		}
	}
}

// awaitStats waits until the node's diskStats satisfy wanted.
func awaitStats(t *testing.T, n *lab.Node, what string, wanted func(diskStats) bool) diskStats {
	t.Helper()
	var stats diskStats
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		b, err := os.ReadFile(n.Data() + ".stats") // the file is missing at first
		stats = diskStats{}
		if err == nil && json.Unmarshal(b, &stats) == nil && wanted(stats) {
			return stats
		}
	}
	t.Fatalf("%s: timed out waiting for %s; stats = %+v", n.Name, what, stats)
	return stats
}

// A disk fault affects only one node, survives a restart and lasts until it is cleared.
func TestDiskFaultLastsUntilCleared(t *testing.T) {
	needs.Tool(t, "strace")
	l := newLabOf(t, lab.Config{Nodes: 2, Binary: diskWriter(t)}, "")
	a, b := l.Nodes[0], l.Nodes[1]
	if !l.Namespaces {
		if err := a.InjectDiskFault(lab.Fails); !errors.Is(err, lab.ErrNoTracer) {
			t.Errorf("without root: %v, want %v", err, lab.ErrNoTracer)
		}
		needs.Missing(t, "root, to trace a node")
	}
	must(t, errors.Join(a.ClearDiskFault(), a.Start(), b.Start()))
	awaitStats(t, a, "syncs", func(d diskStats) bool { return d.Syncs > 3 })

	must(t, a.InjectDiskFault(lab.FailsOnce))
	failed := awaitStats(t, a, "a failure", func(d diskStats) bool { return d.FailedSyncs > 0 })
	after := awaitStats(t, a, "syncs after it", func(d diskStats) bool { return d.Syncs > failed.Syncs+20 })
	if after.FailedSyncs > failed.FailedSyncs+1 || after.FailedWrites != 0 || failed.Error != fmt.Sprintf("sync %s.scratch: input/output error", a.Data()) {
		t.Errorf("failed once: %+v, then %+v", failed, after)
	}
	awaitStats(t, a, "the tracer to detach", func(diskStats) bool { return !a.Traced() })

	must(t, a.InjectDiskFault(lab.Fails))
	failed = awaitStats(t, a, "failures", func(d diskStats) bool { return d.FailedWrites > 0 && d.FailedSyncs > after.FailedSyncs })
	later := awaitStats(t, a, "more of them", func(d diskStats) bool { return d.FailedWrites > failed.FailedWrites+3 })
	if later.Writes != failed.Writes || later.Syncs > failed.Syncs+1 { // one sync may have been in flight
		t.Errorf("operations succeed on a failing disk: %+v, then %+v", failed, later)
	}
	must(t, a.ClearDiskFault())
	awaitStats(t, a, "syncs after ClearDiskFault", func(d diskStats) bool { return d.Syncs > later.Syncs+3 && d.Writes > later.Writes+3 })

	const delay = 700 * time.Millisecond
	must(t, a.InjectDiskFault(lab.Slow(delay)))
	awaitStats(t, a, "slow syncs", func(d diskStats) bool { return d.Last >= delay })
	must(t, errors.Join(a.Kill(), os.Remove(a.Data()+".stats"), a.Start()))
	awaitStats(t, a, "slow syncs after a restart", func(d diskStats) bool { return d.Last >= delay })
	must(t, a.ClearDiskFault())
	awaitStats(t, a, "quick syncs after ClearDiskFault", func(d diskStats) bool { return d.Last < delay })

	if stats := awaitStats(t, b, "syncs", func(d diskStats) bool { return d.Syncs > 0 }); stats.FailedSyncs+stats.FailedWrites > 0 {
		t.Errorf("the other node: %+v", stats)
	}
	if err := a.InjectDiskFault("sadness"); err == nil {
		t.Error("InjectDiskFault accepted an unknown fault")
	}
}

// strace cannot detach from a thread that is blocked on a frozen disk. ClearDiskFault must still return promptly, and
// must leave the disk frozen.
func TestClearDiskFaultReturnsWhileDiskIsFrozen(t *testing.T) {
	needs.Tool(t, "strace")
	l := newLabOf(t, lab.Config{Nodes: 1, Disks: true, Binary: diskWriter(t)}, "")
	n := l.Nodes[0]
	if !l.Disks {
		needs.Missing(t, "root and loop devices")
	}
	must(t, n.Start())
	awaitStats(t, n, "syncs", func(d diskStats) bool { return d.Syncs > 3 })
	must(t, n.InjectDiskFault(lab.Slow(time.Millisecond)))
	before := awaitStats(t, n, "a slow sync", func(d diskStats) bool { return d.Last >= time.Millisecond })
	must(t, n.Freeze())
	must(t, n.ClearDiskFault())
	if n.Traced() {
		t.Error("the tracer is still attached")
	}
	done := make(chan error, 1)
	go func() { done <- write(n, "slow", "slow", true) }()
	select {
	case err := <-done:
		t.Errorf("a write to a frozen disk returned: %v", err)
	case <-time.After(200 * time.Millisecond): // long enough to conclude that the write is blocked
	}
	must(t, n.Thaw())
	must(t, <-done)
	awaitStats(t, n, "more syncs", func(d diskStats) bool { return d.Syncs > before.Syncs+3 })
}
