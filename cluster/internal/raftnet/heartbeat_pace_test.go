package raftnet

import (
	"testing"
	"time"

	"floe/fsm"
)

func TestVoterGetsThreeHeartbeatsPerElectionTimeout(t *testing.T) {
	g := &Gate{State: fsm.New(fsm.Config{}), election: 3 * time.Second, opened: time.Now()}
	for sent, want := range map[time.Duration]time.Duration{0: time.Second, 1900 * time.Millisecond: 2 * time.Second} {
		if got := g.heartbeatDue("n2", g.opened.Add(sent)).Sub(g.opened); got != want {
			t.Errorf("after a request at %v: due = %v, want %v", sent, got, want)
		}
	}
}
