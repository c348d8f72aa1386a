package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/scripts/suite/workload"
	"floe/transport/http/client"
)

// bootstrap forms the cluster with --bootstrap-expect and restarts one voter meanwhile. It kills the leader as soon as
// a change is acknowledged, and records whether the other voters can still commit. The leader is left down.
func (r *run) bootstrap(ctx context.Context) error {
	r.phase("bootstrap")
	count := r.options.Nodes
	for _, n := range r.lab.Nodes[:count] {
		if err := n.Bootstrap(count); err != nil {
			return err
		}
	}
	time.Sleep(time.Duration(r.options.Seed%300) * time.Millisecond)
	early := r.lab.Nodes[r.options.Seed%uint64(count)]
	if err := errors.Join(early.Kill(), early.Bootstrap(count)); err != nil {
		return err
	}
	leader, err := r.firstLeader(ctx)
	if err != nil {
		return err
	}
	if _, ok := r.probe.Change(ctx, r.nodes[leader:leader+1]); !ok {
		return errors.New("the new cluster acknowledged no change")
	}
	if err := r.lab.Nodes[leader].Kill(); err != nil {
		return err
	}
	p := r.log.Invoke("nemesis", r.nodes[leader].Name, "failover", "", nil)
	within, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()
	if _, ok := r.probe.Change(within, slices.Concat(r.nodes[:leader], r.nodes[leader+1:count])); ok {
		p.OK(nil)
	} else {
		p.Fail(fmt.Sprintf("the other %d voters acknowledged no change within %s", count-1, recoveryLimit))
	}
	return nil
}

// firstLeader waits until a voter reports itself as the leader, and returns its position in r.nodes.
func (r *run) firstLeader(ctx context.Context) (leader int, err error) {
	err = pollWhileRunning(ctx, r.lab.Nodes[:r.options.Nodes], "the first leader", func() error {
		leader = slices.IndexFunc(r.nodes[:r.options.Nodes], func(n workload.Node) bool {
			c := n.Client(client.Config{Timeout: time.Second, Stale: true})
			defer c.Close()
			s, err := c.Status(ctx)
			return err == nil && s.Leader == n.Name
		})
		if leader < 0 {
			return errors.New("no node leads")
		}
		return nil
	})
	return leader, err
}

// ReadAcross implements nemesis.Clients.
func (r *run) ReadAcross(node string, others []string, isolate, resume func() error) error {
	n, err := r.lab.Node(node) // the leader may be the spare node of the members workload
	if err != nil {
		return err
	}
	leader := workload.Node{Name: node, HTTP: n.HTTP(), TLS: r.nodes[0].TLS, Token: r.nodes[0].Token}
	return r.probe.ReadAcross(leader, r.named(others...), isolate, resume)
}

// LargeChange implements nemesis.Clients. The change goes to the leader.
func (r *run) LargeChange() {
	if leader := r.named(r.watch.leader()); r.bulk != nil && len(leader) > 0 {
		r.bulk.Now(leader[0])
	}
}

// DrawBacklog implements nemesis.Clients.
func (r *run) DrawBacklog(node string) {
	if r.backlogs != nil {
		r.backlogs.Draw(node)
	}
}

func (r *run) named(names ...string) []workload.Node {
	return slices.DeleteFunc(slices.Clone(r.nodes), func(n workload.Node) bool { return !slices.Contains(names, n.Name) })
}

// HoldMembers implements nemesis.Clients.
func (r *run) HoldMembers(ctx context.Context) (release func(), err error) {
	if r.members == nil {
		return func() {}, nil
	}
	return r.members.Hold(ctx)
}

// Settle implements nemesis.Clients.
func (r *run) Settle(ctx context.Context) error {
	nodes := slices.Clone(r.nodes)
	for i := range nodes {
		nodes[i].HTTP = r.lab.Nodes[i].Current().HTTP()
	}
	if err := awaitReady(ctx, nodes); err != nil {
		return err
	}
	return poll(ctx, "all nodes to be voters", func() error { return allVote(ctx, nodes) })
}

// StayReady implements nemesis.Clients. It allows each node to fail a quarter of the probes, since the machine is busy.
func (r *run) StayReady(ctx context.Context) error {
	failed, rounds := map[string]int{}, 0
	for ; ctx.Err() == nil; rounds++ {
		for _, n := range r.nodes {
			if ready(context.WithoutCancel(ctx), n) != nil {
				failed[n.Name]++
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
	for _, n := range r.nodes {
		if 4*failed[n.Name] > rounds {
			return fmt.Errorf("%s was not ready in %d of %d probes", n.Name, failed[n.Name], rounds)
		}
	}
	return nil
}

// Change implements nemesis.Clients.
func (r *run) Change(ctx context.Context, nodes []string) error {
	if _, ok := r.probe.Change(ctx, r.named(nodes...)); !ok {
		return errors.New("no change was acknowledged in time")
	}
	return nil
}

// Flood implements nemesis.Clients.
func (r *run) Flood(node string, count int) { r.probe.Flood(r.named(node)[0], count) }

// Lead implements nemesis.Clients.
func (r *run) Lead(ctx context.Context, node string) error {
	c := r.named(node)[0].Client(client.Config{Timeout: workload.Patience})
	defer c.Close()
	return poll(ctx, node+" to lead", func() error {
		s, err := c.Status(ctx)
		if err != nil || s.Role == "leader" {
			return err
		}
		_, err = c.Transfer(ctx, node)
		return cmp.Or(err, errors.New("not the leader yet"))
	})
}

// GatherLog implements nemesis.Clients.
func (r *run) GatherLog(node string) {
	r.gatherFrom(slices.Index(r.lab.Names(), node))
}

// Recreate implements nemesis.Clients.
func (r *run) Recreate(follower, leader string, cut func()) (func(context.Context) error, error) {
	return r.probe.Recreate(r.named(follower)[0], r.named(leader)[0], cut)
}

// Bury implements nemesis.Clients.
func (r *run) Bury(ctx context.Context, node string, count int) (func(context.Context) error, error) {
	return r.probe.Bury(ctx, r.named(node)[0], count)
}
