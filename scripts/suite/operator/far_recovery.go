package operator

import (
	"context"
	"errors"
	"slices"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
)

// FarRecovery is the operator of the federation workload. Its only procedure recovers the far cluster from a current node.
type FarRecovery struct {
	Lab *lab.Lab
	// Nodes holds the names of the plan's nodes.
	Nodes []string
}

// Names implements nemesis.Operator.
func (o FarRecovery) Names() []string { return o.Nodes }

// InService implements nemesis.Operator.
func (FarRecovery) InService(string) bool { return true }

// End implements nemesis.Operator. A recovery is over when Begin returns.
func (FarRecovery) End(schedule.Step, []string) error { return nil }

// Begin implements nemesis.Operator.
func (o FarRecovery) Begin(_ schedule.Step, victims []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
	defer cancel()
	survivor, err := o.Lab.Node(victims[0])
	if err != nil {
		return err
	}
	ready := func() error {
		_, err := survivor.Command(ctx, "ready")
		return err
	}
	if err := workload.Retry(ctx, ready); err != nil {
		return err
	}
	lost := slices.DeleteFunc(o.Lab.Site(true), func(n *lab.Node) bool { return n == survivor })
	if err := errors.Join(each(lost, (*lab.Node).Erase), survivor.Kill(), survivor.Recover(ctx), survivor.Start()); err != nil {
		return err
	}
	if err := workload.Retry(ctx, ready); err != nil {
		return err
	}
	return each(lost, func(n *lab.Node) error { return n.Readmit(ctx) })
}
