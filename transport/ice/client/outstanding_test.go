package client

import (
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// The events may move to the spool, and the budget then no longer counts their memory.
func TestLostConnectionLeavesNoEventInTheWindow(t *testing.T) {
	for name, newHub := range map[string]func(*testing.T) *fixture{
		"durable":  func(t *testing.T) *fixture { return newDurable(t, Config{}) },
		"ordinary": func(t *testing.T) *fixture { return newFixture(t, Config{}, delivery.Config{}) },
	} {
		memnet.Test(t, func(t *testing.T) {
			s, st := newServer(t), newHub(t)
			s.set(always(holdReply))
			st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()), retry("-1"))
			st.publish(names(3)...)
			time.Sleep(time.Second)
			sub := st.client.connections()[0].subscribers()[0]

			s.stop()
			time.Sleep(time.Second)

			sub.mu.Lock()
			defer sub.mu.Unlock()
			for _, u := range sub.outstanding[:cap(sub.outstanding)] {
				if u.event != nil {
					t.Fatalf("%s: the window still refers to an event", name)
				}
			}
		})
	}
}
