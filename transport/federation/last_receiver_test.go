package federation_test

import (
	"fmt"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/federation"
)

func TestLastReceiverIsTheUndrainedMemberThatReceivedLast(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		east.join("e2", "e3", "e4", "e5")
		idle := func(d time.Duration) func(string) (time.Duration, bool) {
			return func(sender string) (time.Duration, bool) { return d, sender == "w1" }
		}
		east.start("e2", federation.Config{Idle: idle(time.Hour)})
		east.start("e3", federation.Config{Idle: idle(time.Minute)})
		east.start("e4", federation.Config{Idle: idle(time.Second), Drained: yes})
		east.nodes.Store("e5:1", nil)
		w1, w2 := west.start("w1", plain), west.start("w2", plain)
		wantResponder(t, w1, "e1")
		wantResponder(t, w2, "e1")
		const want = "[e3:1 e3:2] []"
		if got := fmt.Sprint(w1.LastReceiver(t.Context(), "E"), w2.LastReceiver(t.Context(), "E")); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
