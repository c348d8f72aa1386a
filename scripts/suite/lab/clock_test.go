package lab_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// The offset survives a restart, and affects neither the monotonic clock nor other nodes.
func TestSetClockOffsetsOnlyOneWallClock(t *testing.T) {
	l := newLabOf(t, lab.Config{Nodes: 2, Clocks: true, Binary: ticker(t)}, "")
	a, b := l.Nodes[0], l.Nodes[1]
	if !l.Clocks {
		if err := a.SetClock(time.Hour); !errors.Is(err, lab.ErrNoClock) {
			t.Errorf("clock: %v, want %v", err, lab.ErrNoClock)
		}
		needs.Missing(t, "root on amd64, to set the clock of a node")
	}
	must(t, errors.Join(a.Start(), b.Start()))
	awaitOffset(t, a, 0)
	for _, offset := range []time.Duration{time.Hour, -20 * 365 * 24 * time.Hour, 3 * time.Second} {
		must(t, a.SetClock(offset))
		awaitOffset(t, a, offset)
	}
	must(t, errors.Join(a.SetClock(time.Hour), a.Kill(), a.Start()))
	awaitOffset(t, a, time.Hour)
	awaitOffset(t, b, 0)
	must(t, a.SetClock(0))
	awaitOffset(t, a, 0)
}

// The drift survives a restart and combines with an offset. It affects neither the monotonic clock nor other nodes.
func TestSetDriftSkewsOnlyOneWallClock(t *testing.T) {
	l := newLabOf(t, lab.Config{Nodes: 2, Clocks: true, Binary: ticker(t)}, "")
	a, b := l.Nodes[0], l.Nodes[1]
	if !l.Clocks {
		if err := a.SetDrift(10); !errors.Is(err, lab.ErrNoClock) {
			t.Errorf("drift: %v, want %v", err, lab.ErrNoClock)
		}
		needs.Missing(t, "root on amd64, to set the clock of a node")
	}
	must(t, errors.Join(a.Start(), b.Start()))
	for _, percent := range []int{50, -50, 10} {
		must(t, a.SetDrift(percent))
		checkDrift(t, a, percent)
		checkDrift(t, b, 0)
	}
	must(t, errors.Join(a.SetDrift(-90), a.SetClock(time.Hour), a.Kill(), os.Remove(a.Data()+".time"), a.Start()))
	checkDrift(t, a, -90)
	must(t, a.SetDrift(0))
	awaitOffset(t, a, time.Hour)
	checkDrift(t, a, 0)
}

// checkDrift checks, over one second, that the node's wall clock runs percent faster than its monotonic clock. The
// tolerance allows for the two clocks not being read at the same instant.
func checkDrift(t *testing.T, n *lab.Node, percent int) {
	t.Helper()
	deadline := time.Now().Add(patience)
	var wall, up, first int64
	for ; time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		var nowWall, nowUp int64
		text, _ := os.ReadFile(n.Data() + ".time") // the file is missing at first
		if count, _ := fmt.Sscan(string(text), &nowWall, &nowUp); count < 2 {
			continue
		}
		if first == 0 {
			first = nowUp
		}
		if nowUp < first+100 {
			continue // this sample may be older than the drift
		}
		if up == 0 {
			wall, up = nowWall, nowUp
		}
		if passed := nowUp - up; passed >= 1000 {
			if off := float64(nowWall-wall)*100/float64(passed) - 100 - float64(percent); off < -5 || off > 5 {
				t.Errorf("%s with a clock that runs %+d %%: %d ms in %d ms", n.Name, percent, nowWall-wall, passed)
			}
			return
		}
	}
	t.Errorf("%s has not been running for a second", n.Name)
}

// ticker returns a stand-in for floe: this test binary, which TestMain then directs to tick.
func ticker(t *testing.T) string {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("LAB_TICKER", "yes") // nodes inherit it
	return program
}

// tick keeps writing the wall-clock time and the monotonic uptime to a file next to the data directory, os.Args[3].
func tick() {
	start := time.Now()
	for time.Since(start) < time.Minute {
		text := fmt.Sprintf("%d %d\n", time.Now().UnixMilli(), time.Since(start).Milliseconds())
		if os.WriteFile(os.Args[3]+".next", []byte(text), 0o644) != nil || os.Rename(os.Args[3]+".next", os.Args[3]+".time") != nil {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// awaitOffset waits until the node reports the machine's time plus offset, and checks that its monotonic clock did not
// jump.
func awaitOffset(t *testing.T, n *lab.Node, offset time.Duration) {
	t.Helper()
	deadline := time.Now().Add(patience)
	var text []byte
	for time.Now().Before(deadline) {
		text, _ = os.ReadFile(n.Data() + ".time") // the file is missing at first
		wall, running, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
		ms, err1 := strconv.ParseInt(wall, 10, 64)
		up, err2 := strconv.ParseInt(running, 10, 64)
		if errors.Join(err1, err2) == nil && time.Until(time.UnixMilli(ms).Add(-offset)).Abs() < 500*time.Millisecond {
			if up < 0 || up > time.Minute.Milliseconds() {
				t.Errorf("%s with a clock moved by %s: has been running for %d ms", n.Name, offset, up)
			}
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
	t.Errorf("%s with a clock moved by %s reports %q at %d (%s)", n.Name, offset, text, time.Now().UnixMilli(), filepath.Base(n.Data()))
}
