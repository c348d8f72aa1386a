// Package operator carries out the procedures of the manual on a lab, with the commands that an operator would type.
// It records what each one may cost, and leaves the judgement to check.Procedures. Start reading at [Operator.Begin].
package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
	"floe/transport/http/client"
)

// stepLimit is how long one procedure may take.
const stepLimit = time.Minute

// Operator looks after the clusters of a lab. Only InService is safe for concurrent use.
type Operator struct {
	lab      *lab.Lab
	log      *history.Log
	programs *workload.Programs
	clients  map[string]workload.Node
	sites    []*site
}

// site is one cluster with its machines.
type site struct {
	name string
	// places holds the machine that stands for each node of the plan, and spares the others, longest unused first.
	places, spares []*lab.Node
	// abandoned holds the machines that were stopped permanently, but may still be members.
	abandoned []*lab.Node
	// backedUp is when the latest backup began.
	backedUp int64
	// threw is set once its subscriber has thrown exceptions.
	threw bool
}

// New returns the operator of the programs' sites. The second half of each site's machines are spares.
func New(l *lab.Lab, log *history.Log, programs *workload.Programs) *Operator {
	o := &Operator{lab: l, log: log, programs: programs, clients: map[string]workload.Node{}}
	for _, s := range programs.Sites {
		machines := l.Site(s.Name == lab.FarSite)
		size := len(machines) / 2
		o.sites = append(o.sites, &site{name: s.Name, places: machines[:size], spares: machines[size:]})
		for i, n := range s.Nodes {
			o.clients[n.Name] = n
			machines[i].SetInService(i < size)
		}
	}
	return o
}

// Names implements nemesis.Operator.
func (o *Operator) Names() (names []string) {
	for _, s := range o.sites {
		for _, n := range s.places {
			names = append(names, n.Name)
		}
	}
	return names
}

// InService implements nemesis.Operator.
func (o *Operator) InService(node string) bool {
	n, err := o.lab.Node(node)
	return err == nil && n.InService()
}

func (s *site) members() []*lab.Node {
	return slices.DeleteFunc(slices.Clone(s.places), func(n *lab.Node) bool { return !n.InService() })
}

// Setup registers the clusters with each other, starts the programs and takes the first backups.
func (o *Operator) Setup(ctx context.Context) error {
	if err := o.register(ctx); err != nil {
		return err
	}
	if err := o.programs.Setup(ctx); err != nil {
		return err
	}
	return each(o.sites, func(s *site) error { return o.backUp(ctx, s) })
}

// Begin implements nemesis.Operator.
func (o *Operator) Begin(step schedule.Step, victims []string) error {
	s, nodes := o.find(victims)
	switch step.Kind {
	case schedule.Away:
		o.programs.StopSubscriber(s.name)
		return nil
	case schedule.Throw:
		s.threw = true
		o.programs.SetThrowing(s.name, true)
		return nil
	case schedule.Unplug:
		defer o.programs.PublishRound()
		return each(nodes, func(n *lab.Node) error { return n.Interface(false) })
	}
	err := o.attempt(step.What(), victims[0], func(ctx context.Context) error {
		if err := o.awaitService(ctx); err != nil {
			return err
		}
		return o.carryOut(ctx, step, s, nodes)
	})
	if err != nil {
		return err
	}
	return o.attempt("serve after "+step.What(), victims[0], o.awaitService)
}

func (o *Operator) carryOut(ctx context.Context, step schedule.Step, s *site, nodes []*lab.Node) error {
	switch step.Kind {
	case schedule.Deploy:
		return o.programs.Deploy(ctx, s.name)
	case schedule.Backup:
		return o.backUp(ctx, s)
	case schedule.Restore:
		return o.restore(ctx, s, step.Variant == schedule.NewMachines)
	case schedule.Rehearse:
		return o.rehearse(ctx, s)
	case schedule.Recover:
		return o.recoverFrom(ctx, s, nodes[0], step.Variant == schedule.Stale)
	case schedule.PutBack:
		if step.Variant == schedule.WholeCluster {
			return o.putBackCluster(ctx, s)
		}
		return o.putBackNode(ctx, s, nodes[0])
	case schedule.Substitute:
		err := o.substitute(ctx, s, nodes[0], step.Variant)
		if err == nil && slices.Contains(o.lab.Flags, "--ice-published="+workload.ClusterName) {
			return o.programs.PublishByFirstProxy(ctx, s.name)
		}
		return err
	case schedule.Shrink:
		if len(nodes) == 1 {
			return errors.New("it is the last node")
		}
		return s.retire(ctx, nodes[len(nodes)-1], step.Variant == schedule.Removed)
	case schedule.Hangup:
		return each(nodes, (*lab.Node).Hangup)
	}
	return fmt.Errorf("unknown procedure %q", step.Kind)
}

// End implements nemesis.Operator.
func (o *Operator) End(step schedule.Step, victims []string) error {
	s, nodes := o.find(victims)
	switch step.Kind {
	case schedule.Away:
		return o.attempt("end of "+step.What(), victims[0], func(ctx context.Context) error {
			return o.programs.RestartSubscriber(ctx, s.name, step.Variant != schedule.SamePort,
				step.Variant == schedule.Resubscribe)
		})
	case schedule.Throw:
		o.programs.SetThrowing(s.name, false)
		ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
		defer cancel()
		_ = s.replayFailed(ctx) // a fault may prevent it, and Finish replays the rest
	case schedule.Unplug:
		return plugIn(nodes)
	}
	return nil
}

// replayFailed delivers the events that the site has set aside after exceptions.
func (s *site) replayFailed(ctx context.Context) error {
	if !s.threw {
		return nil
	}
	_, err := s.members()[0].Command(ctx, "failed", "replay")
	return err
}

// Finish removes the members that were stopped permanently, as --auto-remove would in time, creates again what was
// lost, and replays failed events. The history has the outcome.
func (o *Operator) Finish() {
	_ = o.attempt("final repairs", o.Names()[0], func(ctx context.Context) error {
		if err := o.awaitService(ctx); err != nil {
			return err
		}
		if err := each(o.sites, func(s *site) error { return s.removeAbandoned(ctx) }); err != nil {
			return err
		}
		if err := o.programs.Repair(ctx, func() error { return nil }); err != nil {
			return err
		}
		return each(o.sites, func(s *site) error { return workload.Retry(ctx, func() error { return s.replayFailed(ctx) }) })
	})
}

// find returns the named machines, and the site of the first.
func (o *Operator) find(names []string) (*site, []*lab.Node) {
	var nodes []*lab.Node
	for _, name := range names {
		nodes = append(nodes, o.lab.Nodes[slices.Index(o.lab.Names(), name)])
	}
	if nodes[0].Far {
		return o.sites[1], nodes
	}
	return o.sites[0], nodes
}

// attempt records in the history whether f succeeds within stepLimit.
func (o *Operator) attempt(what, node string, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
	defer cancel()
	p := o.log.Invoke("operator", node, check.ProcedureOp, what, nil)
	if err := f(ctx); err != nil {
		p.Fail(err.Error())
		return err
	}
	p.OK(nil)
	return nil
}

// awaitService waits until every node completes a linearizable read. It fails at once if waiting cannot help.
func (o *Operator) awaitService(ctx context.Context) error {
	for _, s := range o.sites {
		for _, n := range s.members() {
			err := o.await(ctx, n, func(c *client.Client) error {
				_, err := c.Graph(ctx)
				if err != nil && o.lacksMajority(ctx, n) {
					return fmt.Errorf("%w: %w", workload.ErrPermanent, err)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// lacksMajority reports whether too few of the voters that a node lists are left for a majority.
func (o *Operator) lacksMajority(ctx context.Context, n *lab.Node) bool {
	c := o.clients[n.Name].Client(client.Config{Timeout: workload.Patience, Stale: true})
	defer c.Close()
	members, _ := c.Members(ctx) // without a list, no voter is known to be gone
	voters, gone := 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
		}
		if m.Voter && !o.InService(m.ID) {
			gone++
		}
	}
	return gone > 0 && 2*gone >= voters
}

// await repeats a request to a node until it succeeds or the node exits.
func (o *Operator) await(ctx context.Context, n *lab.Node, request func(*client.Client) error) error {
	c := o.clients[n.Name].Client(client.Config{Timeout: 2 * time.Second})
	defer c.Close()
	err := workload.Retry(ctx, func() error {
		if !n.Running() {
			return fmt.Errorf("%w: it has exited", workload.ErrPermanent)
		}
		return request(c)
	})
	if err != nil {
		return fmt.Errorf("wait for %s: %w", n.Name, err)
	}
	return nil
}

// awaitReady waits until a node passes /readyz.
func (o *Operator) awaitReady(ctx context.Context, n *lab.Node) error {
	return o.await(ctx, n, func(c *client.Client) error { return c.Ready(ctx) })
}

// each calls f for the items in turn, until one fails.
func each[T any](items []T, f func(T) error) error {
	for _, item := range items {
		if err := f(item); err != nil {
			return err
		}
	}
	return nil
}
