package handover

import (
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/transport/http/api"
)

func TestMemberThatReturnsEmptyLeavesAWarningAboutItsEvents(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		config := w.b.service.config
		run := func(noState bool, queued, warnings int) {
			t.Helper()
			config.NoState, w.b.events = noState, nil
			b := New(config)
			w.b.events = w.g.events[:queued]
			stop := background(t, b.Report)
			time.Sleep(3 * reportInterval)
			stop()
			if got := strings.Join(w.a.service.Warnings(), ""); strings.Count(got, "former one held") != warnings {
				t.Errorf("warnings: %s", got)
			}
		}
		run(true, 3, 0)
		run(false, 5, 0)
		run(true, 0, 1)
		time.Sleep(warningTime)
		run(true, 0, 0)
	})
}

func TestMemberThatReturnsEmptyIsAProblemOnlyIfItHeldDurableEvents(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for durable := range 2 {
			a := New(w.a.service.config)
			a.remember(report{Handover: api.Handover{Node: "b", Remaining: 3, Durable: durable}})
			a.remember(report{Handover: api.Handover{Node: "b"}, EmptyRun: "second"})
			if len(a.Problems()) != durable || len(a.Warnings()) != 1-durable {
				t.Errorf("%d durable events: problems %q, warnings %q", durable, a.Problems(), a.Warnings())
			}
			time.Sleep(warningTime + time.Second)
			if got := a.Problems(); got != nil {
				t.Errorf("the report does not end: %q", got)
			}
		}
	})
}

func TestRemedyDependsOnWhetherTheEmptiedMemberIsAReplica(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.view.Members = []fsm.Member{{ID: "a"}, {ID: "b"}}
		config := w.a.service.config
		for replica, want := range map[string]string{"a": "remove the node", "b": "swap the two directories"} {
			config.IsReplica = func(m fsm.Member) bool { return m.ID == replica }
			a := New(config)
			a.remember(report{Handover: api.Handover{Node: "b", Remaining: 3}})
			a.remember(report{Handover: api.Handover{Node: "b"}, EmptyRun: "second"})
			if got := strings.Join(a.Warnings(), ""); !strings.Contains(got, want) {
				t.Errorf("with the replica %s: no %q in %q", replica, want, got)
			}
		}
	})
}

func TestDurableEventsOfAnEmptiedMemberNeedOnlyASalvage(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := New(w.a.service.config)
		a.remember(report{Handover: api.Handover{Node: "b", Remaining: 3, Durable: 2}})
		a.remember(report{Handover: api.Handover{Node: "b"}, EmptyRun: "second"})
		got := strings.Join(a.Problems(), "")
		if !strings.Contains(got, "run floe salvage") || strings.Contains(got, "remove") {
			t.Errorf("got %q, want floe salvage and no removal", got)
		}
	})
}

func TestReplicaThatReportsBeforeItHasRegisteredGetsTheRemedyForReplicas(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		config := w.a.service.config
		config.IsReplica = func(m fsm.Member) bool { return m.ID == "b" }
		a := New(config)
		a.remember(report{Handover: api.Handover{Node: "b", Remaining: 3, Durable: 2}})

		w.view.Members = []fsm.Member{{ID: "a"}}
		a.remember(report{Handover: api.Handover{Node: "b"}, EmptyRun: "second"})
		w.view.Members = []fsm.Member{{ID: "a"}, {ID: "b"}}

		want := "node b has returned with an empty directory, and its former one held 3 queued events (2 durable); " +
			"if that is intact, replay any failed events, drain and stop the replica, swap the two directories, and start it, " +
			"with a new join token if it needs one; if it is damaged, run floe salvage on its spool; " +
			"this report lasts 10 minutes, even if the events arrive sooner"
		if got := strings.Join(a.Problems(), "\n"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestNewestReportCountsAndSilenceMakesItAProblem(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.a.service
		a.remember(report{Handover: api.Handover{Node: "g", State: api.HandoverRunning, Remaining: 7}})
		if r := a.latest("g", map[string]*report{"b": {Age: time.Hour}, "c": nil}); r.Remaining != 7 || a.Problems() != nil {
			t.Errorf("%+v, %q", r, a.Problems())
		}
		time.Sleep(2 * silentAfter)
		if len(a.Problems()) != 1 || !a.Dismiss(t.Context(), "g") {
			t.Errorf("problems: %q", a.Problems())
		}
	})
}
