package manager

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
)

// A goroutine that becomes ready after a crowd must not have to wait for the work of that crowd.
func TestTurnstileLetsOtherGoroutinesOvertakeACrowd(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const crowd = 5000
	turns := make(turnstile, sessionsPerTurn)
	var passed atomic.Int32
	var all sync.WaitGroup
	for range crowd {
		all.Go(func() { turns.pass(); passed.Add(1) })
	}
	for ahead := int32(0); ahead < crowd; {
		runtime.Gosched()
		now := passed.Load()
		if now-ahead > crowd/5 {
			t.Fatalf("%d of %d goroutines passed between two turns of another", now-ahead, crowd)
		}
		ahead = now
	}
	all.Wait()
}

func TestSessionsPassTheTurnstile(t *testing.T) {
	memnet.Run(t, "route change", func(t *testing.T) {
		g := newFakeCluster(t, 1)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a := start(t, m.address)
		routed(t, a, 100, "a:1")
		time.Sleep(time.Second)

		for range sessionsPerTurn {
			m.turns <- struct{}{}
		}
		before := m.Stats().Pushes
		g.load(t, "updatert|start", "mse|100|-1|a:2")
		time.Sleep(time.Second)
		if m.Stats().Pushes != before {
			t.Error("a session pushed while the turnstile was full")
		}
		for range sessionsPerTurn {
			<-m.turns
		}
		routed(t, a, 100, "a:2")
	})
}
