package manager

import (
	"testing"
	"time"
)

// afterMissedWait returns a session whose app has just acknowledged a table too late for a caller.
func afterMissedWait(t *testing.T, deltas deltaTrial) *harness {
	h := sessionIn(t, stateAwaitingAck)
	h.progress.lateTablePossible = false
	h.conn.deltas = deltas
	h.in.promptNeeded = 1
	h.in.now = h.in.now.Add(3 * time.Second)
	h.apply(verdict("OK"))
	h.in.now = h.in.now.Add(promptAck)
	return h
}

func (h *harness) wantPromptAndIdleAfterAck(t *testing.T) {
	t.Helper()
	h.apply(writeResult{written: 1})
	h.apply(verdict("OK"))
	actions := h.apply(tick{})
	if actions != "" || h.state != stateSynced || h.status.promptAcks != 1 {
		t.Errorf("actions %q in state %d, after %d prompt acknowledgements", actions, h.state, h.status.promptAcks)
	}
}

func TestRetestIsAnEmptyUpdateIfTheAppAcknowledgesUpdates(t *testing.T) {
	h := afterMissedWait(t, deltaTrial{id: "1", passed: true})
	h.apply(tick{})
	want := "updatert|start|" + h.inflight.id + "\nupdatert|end|0\n"
	if got := h.inflight.texts; len(got) != 1 || string(got[0]) != want {
		t.Errorf("sent %q, want %q", got, want)
	}
	h.wantPromptAndIdleAfterAck(t)
}

func TestRetestIsAFullTableIfTheAppHasAcknowledgedNoUpdate(t *testing.T) {
	h := afterMissedWait(t, deltaTrial{id: "1"})
	h.apply(tick{})
	if !h.inflight.full {
		t.Errorf("sent %q", h.inflight.texts)
	}
	h.wantPromptAndIdleAfterAck(t)
}

func TestWaitingUpdateServesAsTheRetest(t *testing.T) {
	h := afterMissedWait(t, deltaTrial{id: "1", passed: true})
	h.group.load(t, "mse|100|-1|b:1")
	h.in.snapshot = newSnapshot(h.in.snapshot, h.group.View(), "n1")
	h.apply(tick{})
	if !h.inflight.routeDelta() {
		t.Errorf("sent %q", h.inflight.texts)
	}
	h.wantPromptAndIdleAfterAck(t)
}
