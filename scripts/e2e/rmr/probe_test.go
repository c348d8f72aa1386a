package rmr

import (
	"fmt"
	"net"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/rmrapp"
)

// stallableApp imitates the listener of an RMR application, which has an accept backlog of 1. It can stop accepting, as
// under SIGSTOP, while the kernel still completes connections until the backlog is full.
type stallableApp struct{ *net.TCPListener }

// run accepts connections until stop is called or the test ends.
func (p *stallableApp) run(t testing.TB) {
	_ = p.SetDeadline(time.Time{})
	done := make(chan struct{})
	t.Cleanup(func() { p.Close(); <-done })
	go func() {
		defer close(done)
		for {
			c, err := p.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
}

func (p *stallableApp) stop() { _ = p.SetDeadline(time.Unix(1, 0)) }

// A dead group member and a stalled one are withdrawn from all tables, and return once they respond again. Messages
// that floe relays skip them.
func TestDeadMembersAreWithdrawn(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, "--probe")
	stalled := &stallableApp{harness.ListenWithBacklog(t, 1)}
	stalled.run(t)
	members := harness.StartApps(t, 4, func(i int) rmrapp.Config { return harness.WithRouteManager(c.Nodes[i%3], rmrapp.Config{}) })
	senders := harness.StartApps(t, 3, func(i int) rmrapp.Config { return harness.WithRouteManager(c.Nodes[i], rmrapp.Config{}) })
	dead, live := members[0], members[1:]
	alive := []string{live[0].ID(), live[1].ID(), live[2].ID()}
	all := append([]string{dead.ID(), stalled.Addr().String()}, alive...)
	harness.LoadRoutes(t, c.Nodes[0], fmt.Sprintf("newrt|start\nmse|1000|-1|%s,%s,%s,%s,%s\nnewrt|end|1\n", all[0], all[1], all[2], all[3], all[4]))
	waitAll := func(members ...string) time.Duration {
		t.Helper()
		return harness.Duration(func() {
			t.Helper()
			for _, a := range senders {
				waitMembers(t, a, relayedType, members...)
			}
		})
	}
	waitAll(all...)
	harness.WaitMetricEqual(t, c.Nodes[1], 0, "floe_endpoints_withdrawn")
	if err := dead.RefuseData(true); err != nil {
		t.Fatal(err)
	}
	checkWithdrawalTime(t, "a dead member is withdrawn", waitAll(all[1:]...))
	stalled.stop()
	checkWithdrawalTime(t, "a stalled member is withdrawn", waitAll(alive...))
	for i := range 9 { // none may go to the withdrawn members
		harness.SendTo(t, senders[0], harness.RMRAddr(c.Nodes[i%3]), harness.Message(relayedType, "x"))
	}
	waitReceived(t, live, 9)
	if err := dead.RefuseData(false); err != nil {
		t.Fatal(err)
	}
	t.Logf("the dead one is back after %v", waitAll(append([]string{dead.ID()}, alive...)...).Round(time.Millisecond))
	stalled.run(t)
	t.Logf("the other one is back after %v", waitAll(all...).Round(time.Millisecond))
}
