package handover

import (
	"strings"
	"testing"
)

func (n *node) FailedEvents() (events int) {
	n.locked(func() { events = n.failed })
	return events
}

func (n *node) GiveFailed(send func(string, []byte) error) (int, error) {
	events := n.FailedEvents()
	if err := send("file", make([]byte, events)); err != nil {
		return 0, err
	}
	n.locked(func() { n.failed = 0 })
	return events, nil
}

func (n *node) AdoptFailed(_ string, lines []byte) error {
	if n.diskErr == nil {
		n.locked(func() { n.failed += len(lines) })
	}
	return n.diskErr
}

func TestFailedEventsCountAsDurableUntilAMemberHasThem(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.g.events, w.g.failed = nil, 3
		w.a.diskErr, w.b.diskErr = errBroken, errBroken
		if h := w.give(t.Context()); h.Remaining != 3 || h.Durable != 3 || !h.Failed {
			t.Errorf("without a taker: %+v", h)
		}
		w.b.diskErr = nil
		if h := w.give(t.Context()); h.Remaining != 0 || h.Moved != 3 || len(h.To) != 1 || w.b.failed != 3 {
			t.Errorf("%+v; b has %d", h, w.b.failed)
		}
	})
}

func TestRefusalToLeaveNamesFailedListIfOnlySetAsideEventsRemain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.a.down, w.b.down = true, true
		w.g.failed = 3

		for _, hasDurableBacklog := range []bool{false, true} {
			w.g.durable = hasDurableBacklog
			err := w.g.service.CheckLeave(t.Context())
			if err == nil || strings.Contains(err.Error(), "floe failed list") == hasDurableBacklog {
				t.Errorf("with a durable backlog: %t; got %v", hasDurableBacklog, err)
			}
		}
	})
}
