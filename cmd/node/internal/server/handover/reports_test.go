package handover

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/transport/http/api"
)

func (n *node) expect(t *testing.T, state string, remaining int, warning string) {
	t.Helper()
	h, warnings := n.service.Lookup(t.Context(), "g"), strings.Join(append(n.service.Problems(), n.service.Warnings()...), "\n")
	if h.State != state || h.Remaining != remaining || !strings.Contains(warnings, warning) || warning == "" && warnings != "" {
		t.Errorf("%s: got %+v and %q, want %s, %d and %q", n.id, h, warnings, state, remaining, warning)
	}
}

func TestVotersRememberWhatADeadNodeHeld(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.view.Servers = append(w.view.Servers, fsm.Server{ID: "g"})
		w.b.expect(t, api.HandoverIdle, backlog, "")
		w.g.inFlight = 3
		background(t, w.a.service.Report)
		background(t, w.g.service.Report)
		pass(time.Minute)
		w.locked(func() { w.g.down = true })
		w.b.expect(t, api.HandoverSilent, backlog+3, "") // the voter's report is newer than its own
		pass(2 * warningTime)
		w.locked(func() { w.view.Servers = w.view.Servers[:2] })
		pass(warningTime)
		w.a.expect(t, api.HandoverSilent, backlog+3, "it last reported 503 queued events")
		if n := strings.Count(w.a.log.String(), "503 queued events"); n != 1 || !w.a.service.HadBacklog("g") {
			t.Errorf("logged %d times, or forgotten", n)
		}
		pass(time.Minute)
		w.a.expect(t, api.HandoverSilent, 0, "")
	})
}

func TestMembersFollowARemovedNodeUntilItHasNothingToReport(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var reports atomic.Int32
		w.around = func(step, _ string, do func() error) error {
			if step == reportMethod.Name {
				reports.Add(1)
			}
			return do()
		}
		w.g.service.Begin()
		stop := background(t, w.g.service.Report)
		pass(time.Minute + time.Millisecond)
		w.a.expect(t, api.HandoverRunning, backlog, "still has 500 queued events to hand over")
		w.g.expect(t, api.HandoverRunning, backlog, "still has 500")
		w.locked(func() { w.a.down = true })
		w.give(t.Context())
		pass(10 * time.Second)
		w.locked(func() { w.a.down = false })
		reports.Store(0)
		pass(time.Minute)
		w.a.expect(t, api.HandoverFinished, 0, "")
		if reports.Load() != 1 || w.a.service.HadBacklog("g") {
			t.Errorf("%d reports of an empty backlog, want 1", reports.Load())
		}
		w.locked(func() { w.g.inFlight = 2 })
		stop()
		w.a.expect(t, api.HandoverFinished, 2, "could not hand over 2 queued events")
	})
}

func TestNodeThatIsRemovedBeforeItsFirstReportIsFollowedAndLoggedOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		if w.b.expect(t, api.HandoverSilent, 0, ""); w.b.service.HadBacklog("g") {
			t.Error("an unknown node had a backlog")
		}
		members := w.view.Servers
		w.view.Servers = append(members, fsm.Server{ID: "g"})
		w.a.expect(t, api.HandoverIdle, backlog, "")
		w.view.Servers = nil // an empty view does not show that g has gone
		if warnings := w.a.service.Warnings(); warnings != nil {
			t.Error(warnings)
		}
		w.view.Servers, w.g.diskErr = members, errBroken
		w.a.expect(t, api.HandoverIdle, backlog, "still has 500")
		w.b.expect(t, api.HandoverIdle, backlog, "")
		background(t, w.a.service.Report)
		background(t, w.g.service.Report)
		w.give(t.Context())
		pass(time.Minute)
		if log := w.a.log.String(); strings.Count(log, "[WARN]") != 1 || !strings.Contains(log, "could not hand over 500") {
			t.Error(log)
		}
	})
}
