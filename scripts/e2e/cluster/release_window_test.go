package cluster

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

const (
	lineHost      = "127.254.0.22" // see spoolHost
	lineRoundTrip = 100 * time.Millisecond
	// lineCutAfter is a number of bytes by which a link's window has grown to several requests.
	lineCutAfter = 1_500_000
)

// failingLine is a proxy that delays replies, and that discards everything once it has carried lineCutAfter bytes.
type failingLine struct{ carried atomic.Int64 }

// forward connects a port of lineHost to the same port of spoolHost.
func (l *failingLine) forward(t *testing.T, port string) {
	listener, err := net.Listen("tcp", lineHost+":"+port)
	noError(t, err)
	var running sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", spoolHost+":"+port)
			if err != nil {
				near.Close()
				continue
			}
			running.Go(func() { l.carry(near, far, 0) })
			running.Go(func() { l.carry(far, near, lineRoundTrip) })
		}
	})
}

func (l *failingLine) isCut() bool { return l.carried.Load() > lineCutAfter }

func (l *failingLine) carry(from, to net.Conn, delay time.Duration) {
	defer to.Close()
	buffer := make([]byte, 16<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		time.Sleep(delay)
		l.carried.Add(int64(n))
		if !l.isCut() {
			_, _ = to.Write(buffer[:n]) // the other direction notices a closed connection
		}
	}
}

// writeWindow creates a spool fixture whose link has a full window of unanswered requests. East has only some of them.
func (r release) writeWindow(t *testing.T, archive string, policy ...string) {
	line := new(failingLine)
	line.forward(t, floetest.PeerPort)
	line.forward(t, floetest.IcePort)
	west, east := r.startLinked(t, policy, "--advertise", lineHost)
	east.Stop()
	publishNumbered(t, west, 0, spoolEvents)
	west.Stop()
	east.Start()
	east.WaitReady()
	west.Start("--queue-memory", "64MiB") // the budget limits the window
	waitUntil(t, "cut", line.isCut)
	arrived := harness.MustMetric(t, east, "floe_topic_arrived_total", `topic="B"`)
	confirmed := harness.MustMetric(t, west, "floe_events_delivered_total")
	west.Stop()
	east.Stop()
	discarded := line.carried.Load() - lineCutAfter
	t.Logf("%v events arrived, %v were confirmed, and the line discarded %d bytes", arrived, confirmed, discarded)
	if arrived <= confirmed || discarded < 10_000 {
		t.Fatal("the cut missed the middle of a window, try again")
	}
	packSpool(t, archive, west, east)
}
