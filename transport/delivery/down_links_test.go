package delivery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/internal/icelink"
)

func TestStatusListsTenLinksOfEachSiteThatIsDown(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup()
		var failing []string
		for host, links := range map[string]int{"large": 30, "ten": 10, "single": 1, "west": 11, "healthy": 11} {
			for i := range links {
				target, err := icelink.Target(icelink.Identity("IceStorm", fmt.Sprint(host, i)), "tcp -p 1 -h "+host)
				if err != nil {
					t.Fatal(err)
				}
				if host == "west" {
					target = &topics.Remote{Identity: icelink.Identity(host, fmt.Sprint(host, i)), Cluster: "id", Topic: topics.ID(i + 1)}
				}
				if host != "healthy" {
					failing = append(failing, target.Identity.Name)
				}
				g.Commit(fsm.Link{From: "a", Remote: target})
			}
		}
		run := startRun(t, g, syncedConfig(t), failing...)
		run.publish(0, 1)
		time.Sleep(2 * time.Second)

		status := strings.Join(run.downLinks().Problems(), "\n")
		for part, want := range map[string]int{
			"to IceStorm/large": 10, "to IceStorm/ten": 10, "to IceStorm/single": 1, "to west/": 10,
			`30 links to "tcp -h large -p 1`: 1, `11 links to "west"`: 1, " are down": 2,
		} {
			if got := strings.Count(status, part); got != want {
				t.Errorf("%s stands %d times, want %d, in:\n%s", part, got, want, status)
			}
		}
	})
}

func TestDurableLinkThatIsDownIsNotAlsoReportedAsASubscriber(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup()
		g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}})
		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.x"}}})
		run := startRun(t, g, syncedConfig(t), "topic.x")
		run.publish(0, 1)
		time.Sleep(2 * time.Second)

		if got := run.Findings(); len(got) != 1 || !strings.Contains(got[0].Text, "is down") {
			t.Errorf("got %v, want only the link's outage", got)
		}
	})
}
