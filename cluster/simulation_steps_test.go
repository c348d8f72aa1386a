package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/fsm"
)

// step performs the next random step.
func (s *simulation) step() {
	steps := []func(){s.cut, s.cut, s.isolate, s.healNetwork, s.powerOff, s.powerOff, s.restart, s.restart, s.stop, s.move, s.add, s.remove, s.leave, s.enter, s.enter, s.transfer}
	switch s.plan.IntN(10) {
	case 0, 1:
		steps = []func(){func() { s.replace() }, s.replaceAndFail, s.replaceAndFail, s.bringBackAny, s.bringBackAny, s.orphan, s.retime}
	case 2:
		steps = []func(){s.delayCalls, s.delayCalls, s.missChanges, s.removeAndRejoin}
	}
	s.checkRunning()
	steps[s.plan.IntN(len(steps))]()
	s.updateRunning()
}

// cut breaks one direction between two nodes.
func (s *simulation) cut() {
	from, to := s.pick(runs), s.pick(runs)
	if from == to {
		return
	}
	s.note("cut %s to %s", from.Name, to.Name)
	s.c.Network.Cut(from.Name, to.Name)
}

func (s *simulation) isolate() {
	n := s.pick(runs)
	s.note("isolate %s", n.Name)
	s.c.Network.Isolate(n.Name, s.c.Names()...)
}

func (s *simulation) healNetwork() {
	s.note("no cuts")
	s.c.Network.HealAll()
}

// mayStop reports whether another node may stop and still leave a running member.
func (s *simulation) mayStop() bool { return s.working() > 1 }

func (s *simulation) powerOff() {
	n := s.pick(runs)
	if !s.mayStop() {
		return
	}
	s.kill(n)
	if s.plan.IntN(2) == 0 {
		s.note("%s is back", n.Name)
		s.start(n)
	}
}

func (s *simulation) stop() {
	n := s.pick(runs)
	if !s.mayStop() {
		return
	}
	s.stopNode(n)
}

func (s *simulation) restart() {
	if n := s.pick(stopped); n != nil {
		s.note("start %s", n.Name)
		s.start(n)
	}
}

// move starts a node that is down at another address.
func (s *simulation) move() {
	n := s.pick(stopped)
	if n == nil {
		return
	}
	n.Address = s.c.Network.NewAddress()
	n.Config.Join = s.c.Addresses()
	s.note("start %s at %s", n.Name, n.Address)
	s.start(n)
}

func (s *simulation) add() {
	if len(s.c.Nodes) < maxNodes {
		s.addNode()
	}
}

func (s *simulation) addNode() {
	n := s.prepare()
	s.note("%s joins", n.Name)
	s.start(n)
}

// member reports whether a node was a member when it last ran.
func member(n *clustertest.Node) bool {
	return n.Node != nil && n.Identity().State == logstore.Member
}

// remove removes a member, whether it is running or not.
func (s *simulation) remove() {
	victim := s.pick(member)
	ask := s.pick(func(n *clustertest.Node) bool { return runs(n) && n != victim && !idles(n) })
	if victim == nil || ask == nil || len(ask.View().Servers) < 3 {
		return
	}
	force := s.plan.IntN(2) == 0
	_, err := ask.Remove(s.Context(), victim.ID(), force, "simulation")
	s.note("%s removes %s, force %t: %v", ask.Name, victim.Name, force, err)
	s.left[victim.Name] = true
	if err == nil {
		s.out[victim.Name] = true
		s.watch.recordRemoval(victim.Name, ask.Term())
	}
}

func (s *simulation) leave() {
	n := s.pick(func(n *clustertest.Node) bool { return runs(n) && member(n) })
	if n == nil || len(n.View().Servers) < 3 {
		return
	}
	s.leaveNode(n)
}

func (s *simulation) leaveNode(n *clustertest.Node) {
	s.left[n.Name] = true
	err := n.Leave(s.Context(), "simulation")
	s.note("%s leaves: %v", n.Name, err)
}

// enter makes an idle node join again.
func (s *simulation) enter() {
	n, through := s.pick(idles), s.pick(func(n *clustertest.Node) bool { return runs(n) && !idles(n) })
	if n == nil || through == nil {
		return
	}
	n.RewriteHello(func(*cluster.Hello) {}) // a node that poses as an older release would never be promoted
	delete(s.out, n.Name)
	s.watch.forgetRemoval(n.Name)
	ctx, cancel := context.WithTimeout(s.Context(), 5*time.Second)
	defer cancel()
	err := n.Join(ctx, through.Address, "test")
	s.note("%s enters through %s: %v", n.Name, through.Name, err)
}

func (s *simulation) transfer() {
	n := s.pick(runs)
	err := n.Transfer(s.Context(), "", "simulation")
	s.note("%s asks for another leader: %v", n.Name, err)
}

// These steps replace nodes, and bring back the disks and processes of replaced ones.

// replace gives the id of a running member to a node without data. The old incarnation is stopped, or frozen until the
// next heal. It returns both nodes, or nil if the cluster did not accept the new one.
func (s *simulation) replace() (old, next *clustertest.Node) {
	old = s.pick(func(n *clustertest.Node) bool { return runs(n) && member(n) })
	if old == nil || !s.mayStop() || len(old.View().Servers) < 3 {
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
	next.Config.Rejoin = false // so that it does not undo a later removal
	s.c.Nodes[slices.Index(s.c.Nodes, old)] = next
	s.former = append(s.former, old)
	s.start(next)
	return old, next
}

// until waits for a condition, and reports whether it held within the limit.
func (s *simulation) until(limit time.Duration, ok func() bool) bool {
	for end := time.Now().Add(limit); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// bringBack starts a replaced node with its old data, at its old address unless another node runs there.
func (s *simulation) bringBack(old *clustertest.Node) {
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

func (s *simulation) bringBackAny() {
	if len(s.former) > 0 {
		s.bringBack(s.former[s.plan.IntN(len(s.former))])
	}
}

// replaceAndFail replaces a voter, lets other voters fall behind, and then kills the leader and perhaps the new
// incarnation while the old one comes back.
func (s *simulation) replaceAndFail() {
	s.healNetwork()
	old, next := s.replace()
	promoted := func() bool { return slices.Contains(next.View().Servers, fsm.Server{ID: next.ID(), Voter: true}) }
	if old == nil || !s.until(5*time.Second, promoted) {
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
	s.healNetwork()
	s.bringBack(old)
	if stopped(behind) {
		s.start(behind)
	}
	time.Sleep(3 * time.Second)
}

func leads(n *clustertest.Node) bool { return runs(n) && n.IsLeader() }

// orphan kills the leader with many uncommitted entries, and starts it again after the others have compacted.
func (s *simulation) orphan() {
	leader := s.pick(leads)
	if leader == nil || s.working() < 3 {
		return
	}
	s.healNetwork()
	s.c.Network.Isolate(leader.Name, s.c.Names()...)
	proposeMany(s.Context(), leader.Node, fmt.Sprint("orphan-", time.Since(s.begun), "-"), 300)
	s.kill(leader)
	s.healNetwork()
	time.Sleep(8 * time.Second)
	s.transfer() // ends the resending of old entries
	s.start(leader)
}

// retime restarts a node with another --timing.
func (s *simulation) retime() {
	n := s.pick(runs)
	if !s.mayStop() {
		return
	}
	s.stopNode(n)
	n.Config.Timing = []cluster.Timing{cluster.Fast, cluster.LAN, cluster.WAN}[s.plan.IntN(3)]
	s.slowest = max(s.slowest, n.Config.Timing.Election)
	s.note("start %s with an election timeout of %v", n.Name, n.Config.Timing.Election)
	s.start(n)
}
