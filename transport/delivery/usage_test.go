package delivery

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func TestMeterCountsTheEventsOfTwoPeriodsAsRecent(t *testing.T) {
	var m meter
	m.total.Store(1<<32 - 2) // the low bits wrap
	for _, step := range []struct {
		period      uint32
		add, recent uint64
	}{
		{period: 1, add: 1, recent: 1<<32 - 1},
		{period: 5, add: 3, recent: 3},
		{period: 5, add: 1, recent: 4},
		{period: 6, recent: 4},
		{period: 6, add: 10, recent: 14},
		{period: 5, add: 1, recent: 15}, // a publisher that read the period just before it changed
		{period: 7, recent: 11},
		{period: 8, recent: 0},
		{period: 8, add: 2, recent: 2},
	} {
		if step.add > 0 {
			m.add(step.add, step.period)
		}
		if got := m.recent(step.period); got != step.recent {
			t.Errorf("%+v: got %d", step, got)
		}
	}
}

func TestEachUsageAgreesWithStatsAndAgesTheEvents(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup()
		g.create("a")
		g.subscribe("a", "gone")
		g.subscribe("a", "stays")
		run := startOn(t, g, syncedConfig(t), crashfs.New())
		run.publish("a", 0, 10, 8)
		g.unsubscribe("a", "gone")
		run.sweep()

		stats := run.Stats()
		want := Usage{ID: stats.Topics[0].ID, Name: "a", Incoming: 10, Recent: 10, Counts: stats.Total}
		check := func() {
			t.Helper()
			var got []Usage
			total, incoming := run.EachUsage(nil, func(u *Usage) { got = append(got, *u) })
			if diff := cmp.Diff([]Usage{want}, got); diff != "" || total != stats.Total || incoming != 10 {
				t.Errorf("total %+v, incoming %d: %s", total, incoming, diff)
			}
		}
		check()

		run.period.Add(5)
		want.Recent, want.Idle = 0, 10*time.Second
		check()
	})
}

func TestEventsOverLinksAreRecentOnlyForSeconds(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup()
		g.create("source", "near", "far")
		g.link("source", "near", 0)
		run := startOn(t, g, syncedConfig(t), crashfs.New())
		run.publish("source", 0, 5, 8)
		run.publish("near", 0, 1, 8)
		run.Topic("far").Deliver(numberedEvent(0, 8), nil)
		expect := func(want map[string]uint64) {
			t.Helper()
			recent := map[string]uint64{}
			_, incoming := run.EachUsage(nil, func(u *Usage) { recent[u.Name] = u.Recent })
			if diff := cmp.Diff(want, recent); diff != "" || incoming != 7 {
				t.Errorf("%d incoming events; recent ones: %s", incoming, diff)
			}
		}

		time.Sleep(3 * time.Second)
		expect(map[string]uint64{"source": 5, "near": 6, "far": 1})
		time.Sleep(2 * time.Second)
		expect(map[string]uint64{"source": 0, "near": 0, "far": 0})
	})
}
