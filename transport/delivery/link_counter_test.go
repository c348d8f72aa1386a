package delivery

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func TestLinkedKeepsTheEventsOfRemovedLinks(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup()
		g.create("a", "b", "c", "all")
		run := startOn(t, g, syncedConfig(t), crashfs.New())
		for i, source := range []string{"a", "b", "c"} {
			g.link(source, "all", 0)
			run.publish(source, 0, 1<<i, 8)
		}
		all := run.Topic("all")
		expect := func(events, ofExisting uint64) {
			t.Helper()
			run.sweep()
			if got := run.Linked(all.id, nil); got != events {
				t.Errorf("got %d events, want %d", got, events)
			}
			if got := run.Linked(all.id, func(string) bool { return true }); got != ofExisting {
				t.Errorf("got %d events of existing links, want %d", got, ofExisting)
			}
		}
		expect(7, 7)
		if got := run.Linked(all.id, func(name string) bool { return name != "b" }); got != 5 {
			t.Errorf("got %d events from visible topics, want 5", got)
		}
		if got := run.Linked(run.Topic("a").id, nil); got != 0 {
			t.Errorf("got %d events without a link, want 0", got)
		}

		g.Commit(fsm.DestroyTopic{Name: "a"})
		expect(7, 6)
		g.Commit(fsm.DestroyTopic{Name: "c"}) // its counter has moved
		expect(7, 2)
		run.publish("b", 0, 1, 8)
		expect(8, 3)
	})
}

func TestATargetIsIdleSinceTheLastEventOverAVisibleLink(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup()
		g.create("seen", "hidden", "all")
		g.link("seen", "all", 0)
		g.link("hidden", "all", 0)
		run := startOn(t, g, syncedConfig(t), crashfs.New())
		for _, source := range []string{"seen", "hidden"} {
			run.publish(source, 0, 1, 8)
			run.period.Add(5)
		}
		expect := func(visible Visible, want time.Duration) {
			t.Helper()
			idle := map[string]time.Duration{}
			run.EachUsage(visible, func(u *Usage) { idle[u.Name] = u.Idle })
			if idle["all"] != want {
				t.Errorf("idle for %v, want %v", idle["all"], want)
			}
		}

		expect(nil, 10*time.Second)
		expect(func(name string) bool { return name != "hidden" }, 20*time.Second)
	})
}

func TestATargetCountsEachSourceThroughChangesOfItsLinks(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup()
		g.create("a", "b", "c", "all", "other")
		g.link("a", "other", 0)
		run := startOn(t, g, syncedConfig(t), crashfs.New())
		for i, source := range []string{"a", "b", "c"} {
			g.link(source, "all", 0)
			run.publish(source, 0, 1<<i, 8)
		}
		run.EachUsage(nil, func(u *Usage) {
			if u.Name == "all" && (u.Recent != 7 || u.Idle != 0) {
				t.Errorf("got %d recent events, idle for %v", u.Recent, u.Idle)
			}
		})

		g.Commit(fsm.DestroyTopic{Name: "b"})
		run.sweep()
		if got := run.Linked(run.Topic("all").id, func(string) bool { return true }); got != 5 {
			t.Errorf("got %d events of existing links, want 5", got)
		}
	})
}
