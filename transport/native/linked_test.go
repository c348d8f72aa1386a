package native

import (
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func TestALineSaysWhetherItsEventCameOverALink(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t, "A", "B")
		g.do(t, fsm.Link{From: "A", To: "B"})
		net := newNet(t, g)
		n1, n2 := net.start("n1"), net.start("n2")
		subscribers := []*Subscriber{subscribe(t, n1, "A", "B"), subscribe(t, n2, "A", "B")}

		publish(t, n1, "A", Message{})
		publish(t, n1, "B", Message{})
		fromOutside, err := n1.newEvent(Message{})
		if err != nil {
			t.Fatal(err)
		}
		n1.config.Hub.Topic("B").Deliver(fromOutside, nil)

		for _, s := range subscribers {
			for i, want := range []struct {
				topic  string
				linked bool
			}{{"A", false}, {"B", true}, {"B", false}, {"B", true}} {
				if got := next(t, s); got.Event.Topic != want.topic || got.Linked != want.linked {
					t.Errorf("event %d is on %q and linked: %t, want %+v", i, got.Event.Topic, got.Linked, want)
				}
			}
		}
		id := n2.config.Hub.Topic("B").ID()
		if counts := n2.ByTopic(id)[id]; counts.Delivered != 3 {
			t.Errorf("the target counts %+v", counts)
		}
	})
}
