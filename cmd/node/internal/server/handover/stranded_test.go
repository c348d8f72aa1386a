package handover

import (
	"strings"
	"testing"
	"time"

	"floe/fsm"
)

// wantOne checks that there is one text, which contains want, or none if want is empty.
func wantOne(t *testing.T, texts []string, want string) {
	t.Helper()
	if len(texts) != min(len(want), 1) || !strings.Contains(strings.Join(texts, ""), want) {
		t.Errorf("got %q, want %q", texts, want)
	}
}

func TestStrandedDurableEventsAreAProblemUntilTheyAreGivenUp(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.view.Servers = append(w.view.Servers, fsm.Server{ID: "g"})
		w.g.durable = true
		background(t, w.a.service.Report)
		background(t, w.g.service.Report)()
		wantOne(t, w.b.service.HeldBy(t.Context(), []string{"g", "unknown"}), "node g last reported 500 queued events (500 durable)")
		w.b.service.Lookup(t.Context(), "g")
		pass(time.Minute)
		wantOne(t, w.a.service.Problems(), "")
		if w.b.service.Dismiss(t.Context(), "g") {
			t.Error("a member's events were given up")
		}

		w.locked(func() { w.view.Servers = w.view.Servers[:2] })
		pass(3 * warningTime)
		wantOne(t, w.a.service.Problems(), "it last reported 500 queued events")
		wantOne(t, w.a.service.Warnings(), "")
		wantOne(t, w.b.service.Problems(), "")
		for _, want := range []bool{true, false} {
			if got := w.b.service.Dismiss(t.Context(), "g"); got != want {
				t.Errorf("Dismiss = %t", got)
			}
		}
		wantOne(t, w.a.service.Problems(), "")
	})
}

func TestRunningFormerMemberIsAProblemOnlyWhileItsHandoverFails(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		background(t, w.g.service.Report)
		pass(time.Minute)
		wantOne(t, w.a.service.Problems(), "")
		w.g.diskErr = errBroken
		w.give(t.Context())
		pass(time.Minute)
		wantOne(t, w.a.service.Problems(), "could not hand over 500")
		w.g.diskErr = nil
		w.give(t.Context())
		pass(time.Minute)
		wantOne(t, w.a.service.Problems(), "")
		wantOne(t, w.a.service.HeldBy(t.Context(), []string{"g"}), "")
	})
}

func TestEventsOfAStoppedNodeAreAProblemAsSoonAsItIsRemoved(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		background(t, w.g.service.Report)()
		wantOne(t, w.a.service.Problems(), "it last reported 500 queued events")
	})
}

func TestEventsOfACrashedNodeAreAProblemAsSoonAsItIsRemoved(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.view.Servers = append(w.view.Servers, fsm.Server{ID: "g"})
		w.a.service.Lookup(t.Context(), "g")
		w.g.down = true
		w.a.service.Lookup(t.Context(), "g") // as a removal does
		w.view.Servers = w.view.Servers[:2]
		wantOne(t, w.a.service.Problems(), "it last reported 500 queued events")
		wantOne(t, w.a.service.Warnings(), "")
	})
}

func TestBacklogWithoutAReportIsUnknownIfAPolicyIsDurable(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		wantOne(t, w.a.service.Lookup(t.Context(), "gone").Warnings(), "")
		w.locked(func() { w.view.Policies = []fsm.Policy{{Pattern: ">", Durable: true}} })
		wantOne(t, w.a.service.Lookup(t.Context(), "gone").Warnings(), "may hold durable events")
		wantOne(t, w.a.service.Lookup(t.Context(), "b").Warnings(), "")
	})
}

func TestDoubtAboutARemovedNodeEndsOnceItReportsToAnotherVoter(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.view.Servers[1].Voter = true
		w.view.Policies = []fsm.Policy{{Pattern: ">", Durable: true}}
		w.around = func(step, to string, do func() error) error {
			if step == reportMethod.Name && to == "b" { // g does not know its successor
				return notSent{errBroken}
			}
			return do()
		}
		w.b.service.NoteRemoval(t.Context(), "g")
		background(t, w.b.service.Report)
		pass(time.Minute)
		wantOne(t, w.b.service.Problems(), "may hold durable events")

		stop := background(t, w.g.service.Report)
		pass(3 * reportInterval)
		wantOne(t, w.b.service.Problems(), "")
		stop()
		wantOne(t, w.a.service.Problems(), "500 queued events")
	})
}
