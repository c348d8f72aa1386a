package cluster

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/scripts/suite/lab"
)

// One of three nodes is impaired. Immediately afterwards, thirty C++ clients subscribe through a proxy that lists all
// three nodes.
func TestIceClientsSurviveAnImpairedNode(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name   string
		soak   bool
		inject func(l *lab.Lab, leader, follower *lab.Node) error
	}{
		{"full follower", false, func(_ *lab.Lab, _, follower *lab.Node) error { return follower.Fill(1 << 20) }},
		{"full leader", true, func(_ *lab.Lab, leader, _ *lab.Node) error { return leader.Fill(0) }},
		{"frozen follower", true, func(_ *lab.Lab, _, follower *lab.Node) error { return follower.Freeze() }},
		{"frozen leader", true, func(_ *lab.Lab, leader, _ *lab.Node) error { return leader.Freeze() }},
		{"cut from the leader", true, func(l *lab.Lab, leader, follower *lab.Node) error {
			a, b := []string{leader.Name}, []string{follower.Name}
			return errors.Join(l.Oneway("out", a, b), l.Oneway("back", b, a))
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.soak {
				needs.Soak(t, "long")
			}
			icepeer := peers.Program(t)
			l := startLabWithDisks(t)
			first := newHostClient(t, l.Nodes[0])
			first.post(t, "/v1/topics", map[string]string{"name": "A"})
			leads, manager := first.status(t).Leader, "IceStorm/TopicManager"
			leader, followers := l.Nodes[0], []*lab.Node{}
			for _, n := range l.Nodes {
				manager += fmt.Sprintf(":tcp -h %s -p %d", n.Host, lab.IcePort)
				if n.Name == leads {
					leader = n
				} else {
					followers = append(followers, n)
				}
			}
			if err := test.inject(l, leader, followers[0]); err != nil {
				t.Fatal(err)
			}
			var clients sync.WaitGroup
			for i := range 30 {
				clients.Go(func() {
					subscriber := fmt.Sprintf("client%d -o:tcp -h 127.0.0.1 -p 9", i)
					if out, err := l.Output(t.Context(), icepeer, "admin", "--manager", manager, "subscribe", "A", subscriber); err != nil {
						t.Errorf("client %d: %v: %s", i, err, out)
					}
				})
				time.Sleep(map[bool]time.Duration{false: 50, true: 300}[test.soak] * time.Millisecond)
			}
			clients.Wait()
			waitOutput(t, l, followers[1], "subscribers A --json", `"identity"`, 30)
			waitOutput(t, l, followers[1], "members --json", `"role": "leader"`, 1)
		})
	}
}

func startLabWithDisks(t *testing.T) *lab.Lab {
	t.Helper()
	l := startLab(t, lab.Config{Nodes: 3, Binary: floetest.Binary(), Disks: true})
	for _, n := range l.Nodes {
		waitOutput(t, l, n, "members --json", `"voter": true`, 3)
		waitOutput(t, l, n, "members --json", `"ice":`, 3)
	}
	return l
}
