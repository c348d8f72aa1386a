package federation_test

import (
	"fmt"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/federation"
)

func TestLastReceiverIsTheUndrainedMemberThatReceivedLastFromVersion7(t *testing.T) {
	for version, want := range map[uint32]string{fsm.Version6: "[] []", fsm.Version7: "[e3:1 e3:2] []"} {
		virtual.Test(t, func(t *testing.T) {
			west, east := twoClusters(t, version, "e1:1")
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
			if got := fmt.Sprint(w1.LastReceiver(t.Context(), "E"), w2.LastReceiver(t.Context(), "E")); got != want {
				t.Errorf("version %d: got %s, want %s", version, got, want)
			}
		})
	}
}
