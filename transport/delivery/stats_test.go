package delivery

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func TestCountersOutliveTheirReceiverAndTopic(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup()
		g.create("a")
		g.subscribe("a", "s")
		run := startOn(t, g, syncedConfig(t), crashfs.New())
		run.publish("a", 0, 10, 8)
		g.unsubscribe("a", "s")
		run.sweep()
		if s := run.Stats(); s.Incoming != 10 || s.Topics[0].Closed.Offered != 10 || s.Topics[0].Closed.Lost() != 10 {
			t.Errorf("after the unsubscribe: %+v", s)
		}
		g.Commit(fsm.DestroyTopic{Name: "a"})
		time.Sleep(2 * pruneEvery)
		run.sweep()
		g.create("a")
		run.publish("a", 0, 1, 8)
		if s := run.Stats(); s.Incoming != 11 || len(s.Topics) != 1 {
			t.Errorf("after the topic was replaced: %+v", s)
		}
	})
}
