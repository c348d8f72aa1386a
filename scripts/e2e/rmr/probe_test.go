package rmr

import (
	"fmt"
	"net"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/rmrapp"
)

// process is a stand-in for a program with the library: its listener has the library's queue of one, and it can stand
// still, as with SIGSTOP, while the system goes on taking what the queue holds.
type process struct{ *net.TCPListener }

// run takes connections until the process is stopped or the test ends.
func (p *process) run(t testing.TB) {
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

func (p *process) stop() { _ = p.SetDeadline(time.Unix(1, 0)) }

// A member of a group that is dead, and one that merely stands still, are withdrawn from the tables of all applications, and
// come back once they answer; messages through floe pass them over.
func TestDeadMembersAreWithdrawn(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, "--probe")
	still := &process{harness.ListenWithBacklog(t, 1)}
	still.run(t)
	members := harness.StartApps(t, 4, func(i int) rmrapp.Config { return harness.WithRouteManager(c.Nodes[i%3], rmrapp.Config{}) })
	senders := harness.StartApps(t, 3, func(i int) rmrapp.Config { return harness.WithRouteManager(c.Nodes[i], rmrapp.Config{}) })
	dead, live := members[0], members[1:]
	alive := []string{live[0].ID(), live[1].ID(), live[2].ID()}
	all := append([]string{dead.ID(), still.Addr().String()}, alive...)
	harness.LoadRoutes(t, c.Nodes[0], fmt.Sprintf("newrt|start\nmse|1000|-1|%s,%s,%s,%s,%s\nnewrt|end|1\n", all[0], all[1], all[2], all[3], all[4]))
	in := func(members ...string) time.Duration {
		t.Helper()
		return harness.Duration(func() {
			t.Helper()
			for _, a := range senders {
				waitMembers(t, a, relayedType, members...)
			}
		})
	}
	in(all...)
	harness.WaitMetricEqual(t, c.Nodes[1], 0, "floe_endpoints_withdrawn")
	if err := dead.RefuseData(true); err != nil {
		t.Fatal(err)
	}
	promptly(t, "a dead member is withdrawn", in(all[1:]...))
	still.stop()
	promptly(t, "one that stands still is withdrawn", in(alive...))
	for i := range 9 { // none is sent to those two
		harness.SendTo(t, senders[0], harness.RMRAddr(c.Nodes[i%3]), harness.Message(relayedType, "x"))
	}
	waitReceived(t, live, 9)
	if err := dead.RefuseData(false); err != nil {
		t.Fatal(err)
	}
	t.Logf("the dead one is back after %v", in(append([]string{dead.ID()}, alive...)...).Round(time.Millisecond))
	still.run(t)
	t.Logf("the other one is back after %v", in(all...).Round(time.Millisecond))
}
