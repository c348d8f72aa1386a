package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
)

// gracePeriod is how long a node may take to exit after SIGTERM, as on Kubernetes.
const gracePeriod = 30 * time.Second

func terminate(n *lab.Node) error {
	exited, err := n.Stop(gracePeriod)
	if err == nil && !exited {
		return fmt.Errorf("%s still runs %s after SIGTERM", n.Name, gracePeriod)
	}
	return err
}

// substitute replaces a machine as an autoscaling group does, which knows only a signal and a health check.
func (o *Operator) substitute(ctx context.Context, s *site, old *lab.Node, variant string) error {
	next, err := s.nextSpare(ctx)
	if err != nil {
		return err
	}
	if variant == schedule.StopFirst {
		if err := s.retire(ctx, old, false); err != nil {
			return err
		}
	}
	if err := workload.Retry(ctx, func() error { return o.lab.Invite(ctx, next) }); err != nil {
		return err
	}
	if err := next.Start(); err != nil {
		return err
	}
	if err := o.awaitReady(ctx, next); err != nil {
		return err
	}
	s.exchange(old)
	if variant == schedule.StopFirst {
		return nil
	}
	return s.retire(ctx, old, variant == schedule.Removed)
}

// nextSpare returns the first spare machine, which is empty and no member.
func (s *site) nextSpare(ctx context.Context) (*lab.Node, error) {
	if slices.Contains(s.abandoned, s.spares[0]) {
		return s.spares[0], s.removeAbandoned(ctx)
	}
	return s.spares[0], nil
}

// exchange puts the first spare machine into service in the place of another, which becomes the last spare.
func (s *site) exchange(old *lab.Node) {
	s.spares[0].SetInService(true)
	s.places[slices.Index(s.places, old)] = s.spares[0]
	s.spares = append(s.spares[1:], old)
}

// retire stops a machine permanently and deletes its disk. That is planned, so it excuses no lost durable event.
func (s *site) retire(ctx context.Context, n *lab.Node, removeFirst bool) error {
	n.SetInService(false)
	if !removeFirst {
		s.abandoned = append(s.abandoned, n)
	} else if err := s.remove(ctx, n); err != nil {
		return err
	}
	if err := terminate(n); err != nil {
		return err
	}
	return n.Erase()
}

func (s *site) remove(ctx context.Context, n *lab.Node) error {
	return n.TakeOut(ctx, func(ctx context.Context) error {
		_, err := s.members()[0].Command(ctx, "remove", n.Name)
		return err
	})
}

func (s *site) removeAbandoned(ctx context.Context) error {
	abandoned := s.abandoned
	s.abandoned = nil
	return each(abandoned, func(n *lab.Node) error { return s.remove(ctx, n) })
}

// loseDisk destroys a node's data in an accident, which may cost the events that wait there.
func (o *Operator) loseDisk(n *lab.Node) error {
	defer o.programs.NoteLostDisk(n.Name, o.log.Now())
	return n.Erase()
}

// joinOthers waits for the only running node of a site, and joins the empty ones to it.
func (o *Operator) joinOthers(ctx context.Context, s *site, first *lab.Node) error {
	if err := o.awaitReady(ctx, first); err != nil {
		return err
	}
	return each(s.members(), func(n *lab.Node) error { return n.Readmit(ctx) })
}

// gatewayDelay is how much later than its peers a node that was unplugged reaches the subscribers again. Otherwise a
// race would decide whether it acts on what it concluded about them in isolation.
const gatewayDelay = 6 * time.Second

func plugIn(nodes []*lab.Node) error {
	err := each(nodes, func(n *lab.Node) error { return errors.Join(n.ReachClients(false), n.Interface(true)) })
	time.Sleep(gatewayDelay)
	return errors.Join(err, each(nodes, func(n *lab.Node) error { return n.ReachClients(true) }))
}
