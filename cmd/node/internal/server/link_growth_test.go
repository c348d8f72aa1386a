package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/federation"
)

func TestOnlyALinkWhoseBacklogKeepsGrowingGetsAWarning(t *testing.T) {
	target := topics.Remote{Identity: federation.Identity("west", "b"), Cluster: "W", Topic: 1}
	c := fakecluster.New(fsm.New(fsm.Config{}))
	for _, op := range []fsm.Op{
		fsm.Init{ClusterID: "E", Instance: "IceStorm", Version: fsm.ProgramVersion},
		fsm.SetCluster{Cluster: fsm.Peer{Name: "west", ID: "W", Addresses: []string{"w:1"}}},
		fsm.CreateTopic{Name: "a"},
		fsm.Link{From: "a", Remote: &target},
	} {
		if _, err := c.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
	rising := func(second int) int { return second }
	for name, test := range map[string]struct {
		size        func(second int) int
		oldest      time.Duration
		state       string
		first, last int // the seconds with a warning
	}{
		"steady growth":         {rising, time.Minute, "active", 180, 600},
		"bursts that add up":    {func(s int) int { return 100 + s - 3*(s%30) }, time.Minute, "active", 180, 600},
		"growth that ends":      {func(s int) int { return min(s, 600-s) }, time.Minute, "active", 180, 340},
		"burst that drains":     {func(s int) int { return min(10*s, 700-s) }, time.Minute, "active", 0, 0},
		"bursts that drain":     {func(s int) int { return 100 - s%90 }, time.Minute, "active", 0, 0},
		"constant backlog":      {func(int) int { return 100 }, time.Minute, "active", 0, 0},
		"more events in flight": {rising, time.Second, "active", 0, 0},
		"link that is down":     {rising, time.Minute, "retrying", 0, 0},
	} {
		var g linkGrowth
		first, last := 0, 0
		for second := 10; second <= 600; second += 10 {
			g.sample(c.View(), func(topics.ID) delivery.TopicStats {
				return delivery.TopicStats{Receivers: []delivery.ReceiverStats{{
					Identity: target.Identity, Link: true, State: test.state, QueuedBytes: test.size(second), Oldest: test.oldest,
				}}}
			})
			if !strings.Contains(fmt.Sprint(g.warnings()), `link "a" to "west/b" has grown`) {
				continue
			}
			if first == 0 {
				first = second
			}
			last = second
		}
		if first != test.first || last != test.last {
			t.Errorf("%s: warned from %d s to %d s, want %d s to %d s", name, first, last, test.first, test.last)
		}
	}
}
