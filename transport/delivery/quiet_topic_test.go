package delivery

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
)

func TestQuietTopicKeepsItsBacklogButNoOldGraph(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup()
		run := startRun(t, g, syncedConfig(t), "topic.x")
		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.x"}, Proxy: []byte("one")}})
		want := run.publish(0, 5)
		old := weak.Make(g.View().Graph)

		time.Sleep(time.Second)
		g.Commit(fsm.CreateTopic{Name: "other"})
		time.Sleep(pruneEvery)
		runtime.GC()
		if old.Value() != nil {
			t.Error("the graph of the topic's last event is still in memory")
		}

		want = append(want, run.publish(5, 10)...)
		current := run.Topic("a").fanout.Load()
		g.Commit(fsm.SetRelay{On: true}) // which leaves the graph as it is
		time.Sleep(2 * pruneEvery)
		if run.Topic("a").fanout.Load() != current {
			t.Error("the fan-out for the current graph is gone")
		}

		run.opener.setFail("topic.x", nil)
		run.expect(t, "topic.x", want)
	})
}
