package cluster_test

import (
	"fmt"
	"slices"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/fsm"
)

// These steps replace nodes, and bring back disks and processes that the cluster has left behind.

// replace gives the id of a running member to a node without data. The old incarnation is stopped, or frozen until the
// next heal. It returns the two, or nil if the cluster did not accept the new one.
func (s *story) replace() (old, next *clustertest.Node) {
	old = s.pick(func(n *clustertest.Node) bool { return runs(n) && member(n) })
	if old == nil || !s.mayEnd() || len(old.View().Servers) < 3 {
		return nil, nil
	}
	s.generations++
	next = s.prepareAs(old.Config.ID, fmt.Sprintf("%s.%d", old.Config.ID, s.generations))
	s.c.Nodes = without(s.c.Nodes, next)
	if s.plan.IntN(2) == 0 {
		s.note("freeze %s", old.Name)
		s.c.Network.Isolate(old.Name, append(s.c.Names(), next.Name)...)
	} else {
		s.kill(old)
		next.Address = old.Address
	}
	s.left[old.Name] = true
	next.Config.Rejoin = true
	next.Start()
	s.until(6*time.Second, func() bool { return next.Identity().State != logstore.New || stopped(next) })
	next.Stop()
	if next.Identity().State == logstore.New {
		s.note("%s was not accepted", next.Name)
		return nil, nil
	}
	s.note("%s replaces %s", next.Name, old.Name)
	next.Config.Rejoin = false // so that a removal stays one
	s.c.Nodes[slices.Index(s.c.Nodes, old)] = next
	s.former = append(s.former, old)
	s.start(next)
	return old, next
}

// until waits for a condition, and reports whether it came within the limit.
func (s *story) until(limit time.Duration, ok func() bool) bool {
	for end := time.Now().Add(limit); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// bringBack starts a replaced node with its old data, at its old address unless another node runs there.
func (s *story) bringBack(old *clustertest.Node) {
	if runs(old) {
		return
	}
	if slices.ContainsFunc(slices.Concat(s.c.Nodes, s.former), func(n *clustertest.Node) bool { return runs(n) && n.Address == old.Address }) {
		old.Address = s.c.Network.NewAddress()
	}
	s.note("the data of %s is back at %s", old.Name, old.Address)
	old.Config.Join = s.addresses()
	old.Start()
	s.watch.follow(old)
}

func (s *story) bringBackAny() {
	if len(s.former) > 0 {
		s.bringBack(s.former[s.plan.IntN(len(s.former))])
	}
}

// replaceAndFail replaces a voter, lets other voters fall behind, and then kills the leader and perhaps the new
// incarnation while the old one comes back.
func (s *story) replaceAndFail() {
	s.mend()
	old, next := s.replace()
	votes := func() bool { return slices.Contains(next.View().Servers, fsm.Server{ID: next.ID(), Voter: true}) }
	if old == nil || !s.until(5*time.Second, votes) || next.View().Version < fsm.ProgramVersion {
		return
	}
	time.Sleep(time.Second)
	behind := s.pick(func(n *clustertest.Node) bool { return runs(n) && member(n) && n != next && !n.IsLeader() })
	leader := s.pick(leads)
	if behind == nil || leader == nil || leader == next {
		return
	}
	if s.plan.IntN(3) > 0 {
		s.kill(behind)
		time.Sleep(time.Second)
		s.kill(next)
	}
	s.kill(leader)
	s.mend()
	s.bringBack(old)
	if stopped(behind) {
		s.start(behind)
	}
	time.Sleep(3 * time.Second)
}

func leads(n *clustertest.Node) bool { return runs(n) && n.IsLeader() }

// orphan kills the leader with many uncommitted entries, and starts it again after the others have compacted.
func (s *story) orphan() {
	leader := s.pick(leads)
	if leader == nil || s.working() < 3 {
		return
	}
	s.mend()
	s.c.Network.Isolate(leader.Name, s.c.Names()...)
	proposeMany(s.Context(), leader.Node, fmt.Sprint("orphan-", time.Since(s.begun), "-"), 300)
	s.kill(leader)
	s.mend()
	time.Sleep(8 * time.Second)
	s.transfer() // ends the resending of old entries
	s.start(leader)
}

// retime restarts a node with another --timing.
func (s *story) retime() {
	n := s.pick(runs)
	if !s.mayEnd() {
		return
	}
	s.stopNode(n)
	n.Config.Timing = []cluster.Timing{cluster.Fast, cluster.LAN, cluster.WAN}[s.plan.IntN(3)]
	s.slowest = max(s.slowest, n.Config.Timing.Election)
	s.note("start %s with an election timeout of %v", n.Name, n.Config.Timing.Election)
	s.start(n)
}
