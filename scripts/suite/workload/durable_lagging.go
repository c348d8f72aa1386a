package workload

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// These groups keep the cursors of one topic far apart and fragmented, so that each fault and hand-over finds them so.
const (
	slowGroup      = "slow"      // answers each event after slowAnswer
	deferringGroup = "deferring" // defers every other event for deferral
	absentGroup    = "absent"    // has no worker until the faults are over

	slowAnswer = 8 * time.Second
	deferral   = 3 * time.Second
)

// workLagging runs one worker of such a group until its library gives up, or ctx is done.
func (g *durableGroup) workLagging(ctx context.Context, nodes []Node) {
	d := g.workload
	if g.queue == absentGroup && !d.released.Load() {
		return
	}

	var held sync.WaitGroup
	defer held.Wait()
	g.work(ctx, nodes, behaves, durableTopic, func(_ *nats.Conn, m *nats.Msg) {
		held.Go(func() {
			for began := time.Now(); g.queue == slowGroup && time.Since(began) < slowAnswer && !d.released.Load(); {
				time.Sleep(time.Second)
			}
			g.answerOrDefer(m)
		})
	})
}

func (g *durableGroup) answerOrDefer(m *nats.Msg) {
	e := parseDurableEvent(string(m.Data))
	defers := g.queue == deferringGroup && e.seq%2 == 0 && !g.workload.released.Load() && g.refuseOnce(e)
	g.record(e, m, defers)
	if defers {
		_ = m.NakWithDelay(deferral) // if an answer is lost, the event comes again
		return
	}
	_ = m.Ack()
	g.workload.note(e, durableState{receivers: 1 << g.number})
}
