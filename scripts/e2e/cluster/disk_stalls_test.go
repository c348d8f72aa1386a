package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
	"floe/transport/http/api"
)

// defaultStallTime is the length of TestStallsOnABusyMachine unless FLOE_STALLS is set. To check the one-hour
// guarantee:
//
//	FLOE_SOAK=long FLOE_STALLS=1h go test ./scripts/e2e/cluster -run StallsOnABusyMachine -count 1 -timeout 70m -v
const defaultStallTime = 15 * time.Second

// Every second, the next node's disk blocks writes for 300 ms, while all CPUs are 90 % busy and topics are being
// created. With the default timing there must be no election and no failed create.
func TestStallsOnABusyMachine(t *testing.T) {
	needs.Soak(t, "long") // a slow machine causes an election
	length := defaultStallTime
	if v := os.Getenv("FLOE_STALLS"); v != "" {
		var err error
		if length, err = time.ParseDuration(v); err != nil {
			t.Fatal("FLOE_STALLS:", err)
		}
	}
	l := startLab(t, lab.Config{Nodes: 3, Binary: floetest.Binary(), Disks: true})
	waitOutput(t, l, l.Nodes[1], "members --json", `"voter": true`, 3)
	at := newHostClient(t, l.Nodes[0])
	before := at.status(t)
	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	keepBusy(t, ctx)
	made := make(chan createStats, 1)
	go func() { made <- at.createTopics(ctx) }()
	stalls, err := stallInTurn(ctx, l)
	if err != nil {
		t.Error(err)
	}
	m := <-made
	if m.err != nil {
		t.Error(m.err)
	}
	for _, n := range l.Nodes {
		if after := newHostClient(t, n).status(t); after.Leader != before.Leader || after.Term != before.Term {
			t.Errorf("%s says: leader %s in term %d, before %s in term %d", n.Name, after.Leader, after.Term, before.Leader, before.Term)
		}
	}
	t.Logf("%v, %d stalls, %d topics made, the slowest in %v", length, stalls, m.count, m.slowest)
	if stalls == 0 || m.count == 0 {
		t.Error("no disk stalled, or no topic was created")
	}
}

// keepBusy uses 9 ms of every 10 ms on each CPU until ctx is done.
func keepBusy(t *testing.T, ctx context.Context) {
	for range runtime.NumCPU() {
		done := make(chan struct{})
		t.Cleanup(func() { <-done })
		go func() {
			defer close(done)
			tick := time.NewTicker(10 * time.Millisecond)
			defer tick.Stop()
			for {
				select {
				case <-ctx.Done():
					return
				case start := <-tick.C:
					for time.Since(start) < 9*time.Millisecond {
						continue
					}
				}
			}
		}()
	}
}

// stallInTurn stalls the disks round-robin until ctx is done, and returns the number of stalls.
func stallInTurn(ctx context.Context, l *lab.Lab) (stalls int, err error) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for ; ; stalls++ {
		select {
		case <-ctx.Done():
			return stalls, nil
		case <-tick.C:
		}
		n := l.Nodes[stalls%len(l.Nodes)]
		err := n.Freeze()
		<-time.After(300 * time.Millisecond)
		if err := errors.Join(err, n.Thaw()); err != nil {
			return stalls, err
		}
	}
}

// createStats is the result of createTopics.
type createStats struct {
	count   int
	slowest time.Duration
	err     error
}

// createTopics creates a topic every 50 ms until ctx is done. It lets the request in flight finish.
func (h *hostClient) createTopics(ctx context.Context) (m createStats) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for ; ; m.count++ {
		select {
		case <-ctx.Done():
			return m
		case <-tick.C:
		}
		start := time.Now()
		if m.err = h.send("/v1/topics", api.NewTopic{Name: fmt.Sprintf("t%d", m.count)}); m.err != nil {
			return m
		}
		m.slowest = max(m.slowest, time.Since(start))
	}
}
