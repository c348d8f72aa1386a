package cluster_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
)

// These steps combine several faults, in orders that single random steps would rarely reach.

// maxCallDelay is the longest time for which delayCalls holds a call.
const maxCallDelay = 8 * time.Second

// delayCalls holds a third of the calls between nodes for seconds, during a change of membership or leadership. The
// callers see a broken connection and retry, so the first copy arrives last.
func (s *simulation) delayCalls() {
	s.note("calls arrive late")
	chance := rand.New(rand.NewPCG(s.plan.Uint64(), 4))
	var mu sync.Mutex
	s.c.Network.DelayCalls(func(string) time.Duration {
		mu.Lock()
		defer mu.Unlock()
		if chance.IntN(3) > 0 {
			return 0
		}
		return time.Second + time.Duration(chance.Int64N(int64(maxCallDelay-time.Second)))
	})
	steps := []func(){s.add, s.remove, s.leave, s.enter, s.transfer}
	steps[s.plan.IntN(len(steps))]()
	time.Sleep(time.Second)
	s.c.Network.DelayCalls(nil)
	s.note("calls arrive in time")
	s.lastArrival = time.Now().Add(maxCallDelay)
}

// scaled adapts a time limit for --timing lan to the slowest timing of the simulation.
func (s *simulation) scaled(limit time.Duration) time.Duration {
	return limit * (s.slowest / cluster.LAN.Election)
}

func votes(n *clustertest.Node) bool {
	return runs(n) && member(n) && slices.Contains(n.View().Servers, fsm.Server{ID: n.ID(), Voter: true})
}

func follows(n *clustertest.Node) bool { return votes(n) && !n.IsLeader() }

// awaitVoters waits until every running node that is not idle is a ready voter, and knows that the others are. The
// cluster has that many further voters that are down.
func (s *simulation) awaitVoters(down int) {
	s.c.Wait("all members to vote", func() error {
		s.checkRunning()
		for _, n := range s.c.Nodes {
			if stopped(n) || idles(n) {
				continue
			}
			if err := n.Ready(); err != nil || !votes(n) || n.View().Voters() != s.working()+down {
				return fmt.Errorf("%s sees %v: %v", n.Name, n.View().Servers, err)
			}
		}
		return nil
	})
}

// settle heals all faults, and reports whether the cluster then has at least three voters.
func (s *simulation) settle() bool {
	s.heal()
	s.awaitVoters(0)
	return s.working() >= 3
}

// missChanges lets members join and leave while a voter is down. Then others fail and that voter returns, so that a
// bare majority runs, which must elect a leader.
func (s *simulation) missChanges() {
	if len(s.c.Nodes) > maxNodes || !s.settle() {
		return
	}
	absent, known := s.pick(votes), slices.Clone(s.c.Nodes)
	s.kill(absent)
	// victim prefers the voters that the absent node knows.
	victim := func() *clustertest.Node {
		n := s.pick(func(n *clustertest.Node) bool { return votes(n) && slices.Contains(known, n) })
		if n == nil || s.plan.IntN(4) == 0 {
			return s.pick(votes)
		}
		return n
	}
	for range 1 + s.plan.IntN(2) {
		s.addNode()
		s.awaitVoters(1)
		if s.plan.IntN(4) > 0 {
			n := victim()
			s.leaveNode(n)
			s.awaitVoters(1)
			if idles(n) && s.plan.IntN(2) == 0 {
				s.stopNode(n)
			}
		}
	}
	for majority := (s.working()+1)/2 + 1; s.working() >= majority; {
		s.kill(victim())
	}
	s.until(s.scaled(2*time.Second), func() bool { return !slices.ContainsFunc(s.c.Nodes, leads) })
	s.note("%s is back", absent.Name)
	s.start(absent)
	if !s.until(s.scaled(15*time.Second), func() bool { return absent.Ready() == nil }) {
		s.Fatalf("a running majority elects no leader: %s reports %q", absent.Name, absent.Problems())
	}
}

// removeAndRejoin removes a stopped voter, and starts it with Config.Rejoin soon afterwards.
func (s *simulation) removeAndRejoin() {
	if !s.settle() {
		return
	}
	n := s.pick(follows)
	old := n.Identity().Incarnation
	s.stopNode(n)
	time.Sleep(time.Duration(s.plan.IntN(1000)) * time.Millisecond)
	s.left[n.Name] = true
	_, err := s.pick(votes).Remove(s.Context(), n.ID(), false, "simulation")
	s.note("%s is removed: %v", n.Name, err)
	if err != nil {
		return
	}
	time.Sleep(time.Millisecond << s.plan.IntN(12))
	s.note("start %s with --rejoin", n.Name)
	n.Config.Rejoin = true
	s.start(n)
	n.Config.Rejoin = false // so that it does not undo a later removal
	if !s.until(s.scaled(15*time.Second), func() bool { return n.Identity().Incarnation != old && n.Ready() == nil }) {
		s.Fatalf("%s does not rejoin: %q", n.Name, n.Problems())
	}
}
