package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/scripts/suite/lab"
)

// recoverFrom loses all disks of a site but one, and rebuilds the cluster from that.
func (o *Operator) recoverFrom(ctx context.Context, s *site, survivor *lab.Node, stale bool) error {
	since := o.log.Now() // the survivor has just completed a linearizable read
	if stale {
		if err := o.missChanges(ctx, s, survivor); err != nil {
			return err
		}
	}
	lost := slices.DeleteFunc(s.members(), func(n *lab.Node) bool { return n == survivor })
	if err := errors.Join(each(lost, o.loseDisk), terminate(survivor)); err != nil {
		return err
	}
	o.programs.NoteLostChanges(s.name, since)
	s.abandoned = nil
	if err := survivor.Recover(ctx); err != nil {
		return err
	}
	if err := survivor.Start(); err != nil {
		return err
	}
	if err := o.joinOthers(ctx, s, survivor); err != nil {
		return err
	}
	return o.programs.Audit(ctx)
}

// missChanges stops a node and deploys twice. A later deployment could get the first topic's id, while the second
// topic stays missing.
func (o *Operator) missChanges(ctx context.Context, s *site, n *lab.Node) error {
	n.SetInService(false)
	defer n.SetInService(true)
	if err := terminate(n); err != nil {
		return err
	}
	return errors.Join(o.programs.Deploy(ctx, s.name), o.deployAndRest(ctx, s))
}

// restTime lets the events of a deployment arrive. A link that still had one would find its target gone before
// another topic could take its id.
const restTime = 2 * time.Second

func (o *Operator) deployAndRest(ctx context.Context, s *site) error {
	defer time.Sleep(restTime)
	return o.programs.Deploy(ctx, s.name)
}

// putBackCluster starts all nodes of a site on earlier copies of their disks.
func (o *Operator) putBackCluster(ctx context.Context, s *site) error {
	since := o.log.Now()
	if err := o.putBack(ctx, s, s.members()); err != nil {
		return err
	}
	o.programs.NoteLostChanges(s.name, since)
	if err := each(s.members(), (*lab.Node).Start); err != nil {
		return err
	}
	return o.programs.Audit(ctx)
}

// putBackNode starts one node on an earlier copy of its disk. It must refuse that, and then rejoins empty.
func (o *Operator) putBackNode(ctx context.Context, s *site, n *lab.Node) error {
	if err := o.putBack(ctx, s, []*lab.Node{n}); err != nil {
		return err
	}
	if err := n.Start(); err != nil {
		return err
	}
	// The manual does not promise a refusal if the node was the leader. It must then catch up.
	if err := o.awaitReady(ctx, n); n.Running() {
		return err
	}
	if err := n.AwaitRefusal(ctx, "is an older copy"); err != nil {
		return fmt.Errorf("%s on the copy: %w", n.Name, err)
	}
	if err := errors.Join(o.loseDisk(n), n.LoseData(ctx)); err != nil {
		return err
	}
	return n.Readmit(ctx)
}

// putBack copies the disks of running nodes at one instant, deploys, and leaves the nodes stopped on the copies.
func (o *Operator) putBack(ctx context.Context, s *site, nodes []*lab.Node) error {
	err := errors.Join(each(nodes, (*lab.Node).Pause), each(nodes, (*lab.Node).CopyAside), each(nodes, (*lab.Node).Resume))
	if err != nil {
		return err
	}
	if err := o.deployAndRest(ctx, s); err != nil {
		return err
	}
	return each(nodes, func(n *lab.Node) error {
		defer o.programs.NoteLostDisk(n.Name, o.log.Now())
		return errors.Join(n.Kill(), n.SwapData(), n.DropAside())
	})
}
