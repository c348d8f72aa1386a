package delivery

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
)

func (g *fakeGroup) dropPolicy() {
	time.Sleep(time.Second) // until every hub has seen the policy
	g.CommitAt(time.Now(), fsm.DropPolicy{Pattern: "a"})
}

func TestTopicOutlastsItsPolicyUntilItsBacklogIsDelivered(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		want := func(when string, ids ...topics.ID) {
			t.Helper()
			time.Sleep(2 * policyCheck)
			if got := slices.Collect(maps.Values(run.Outlasting())); !slices.Equal(got, ids) {
				t.Errorf("%s: got %v, want %v", when, got, ids)
			}
		}
		id := run.g.View().Graph.ID("a")

		run.acknowledged("a", 0, 1)
		want("under the policy")
		run.g.dropPolicy()
		want("after the policy", id)
		run.cutPower()
		want("after a restart", id)
		run.expect("a/s", 0, 1)
		want("after the delivery")
	})
}

func TestSubscriberGetsItsBacklogFromARunningNodeAlthoughAnotherGaveUp(t *testing.T) {
	for _, responds := range []bool{true, false} {
		virtual.Test(t, func(t *testing.T) {
			holder, g, first := startAbsent(t, Config{}, 0)
			g.dropPolicy()
			g.subscribe("a", "later")
			second := newOpener()
			second.setFail("s", &Failure{Hard, errors.New("down")})
			second.setFail("later", &Failure{Hard, errors.New("down")})
			h := start(t, Config{Cluster: g, Opener: second, Outlasting: func(context.Context) map[uint64]topics.ID {
				if !responds {
					return nil
				}
				return holder.Outlasting()
			}})
			h.Topic("a").Publish(event("later", nil), nil)
			time.Sleep(10 * time.Second)
			first.setFail("s", nil)
			time.Sleep(10 * time.Second)
			if got := first.got("a/s"); (len(got) == 1) != responds || g.subscribed("a", "later") {
				t.Errorf("responds = %t: received %q; the other subscriber stays: %t", responds, got, g.subscribed("a", "later"))
			}
		})
	}
}
