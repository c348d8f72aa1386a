package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

var faultUsage = `usage: scripts/fault VERB ...      inject a fault into the cluster of scripts/cluster up

` + nemesis.Help(func(m nemesis.Mode) bool { return m == nemesis.Overlapping }) +
	`    show                          show each node's state and which nodes it can reach

A node is n1, leader, follower or all. FROM and TO may be lists, such as n1,n2. * needs root.`

// probeTimeout is how long a connection attempt may take before the path counts as cut.
const probeTimeout = time.Second

// faultCommand implements scripts/fault.
func faultCommand(args []string) error {
	if len(args) == 0 {
		return usage(faultUsage, "missing fault name")
	}
	// A mistake in the command is reported even if no cluster is up.
	if _, err := parseFault(args, nodeNames(lab.MaxNodes)); err != nil && !errors.Is(err, nemesis.ErrUnknownNode) {
		return usage(faultUsage, "%v", err)
	}
	l, err := selectedLab()
	if err != nil {
		return err
	}
	act, err := parseFault(args, l.Names())
	if err != nil {
		return usage(faultUsage, "%v", err)
	}
	return act(l)
}

// parseFault returns the action of a command of scripts/fault.
func parseFault(args, names []string) (func(*lab.Lab) error, error) {
	if slices.Equal(args, []string{"show"}) {
		return show, nil
	}
	cluster := nemesis.Cluster{Names: names, Voters: len(names)}
	remedy, nodes, err := cluster.ParseRemedy(args)
	if !errors.Is(err, nemesis.ErrUnknownVerb) {
		if len(nodes) > 0 && slices.Min(nodes) < 1 {
			return nil, fmt.Errorf("%s takes the names of nodes, such as n1, or all", remedy)
		}
		return func(l *lab.Lab) error { return applyRemedy(l, remedy, nodes) }, err
	}
	s, err := cluster.Parse(args)
	if err == nil && nemesis.Of(s.Kind).Mode != nemesis.Overlapping {
		err = fmt.Errorf("%s needs the clients of a run: use it in a scenario of scripts/jepsen", s.Verb)
	}
	return func(l *lab.Lab) error { return inject(l, s) }, err
}

func inject(l *lab.Lab, s schedule.Step) error {
	log, err := history.Create(os.DevNull, time.Now())
	if err != nil {
		return err
	}
	leader := ""
	if slices.Min(slices.Concat(s.Victims, s.Peers)) < 1 {
		if leader = l.Leader(context.Background()); leader == "" {
			return errors.Join(errors.New("no node knows a leader: name the nodes instead"), log.Close())
		}
	}
	n := nemesis.Nemesis{Lab: nemesis.InLab(l, len(l.Nodes)), Log: log, Leader: func() string { return leader },
		Progress: func(format string, args ...any) { fmt.Printf(format+"\n", args...) }}
	return errors.Join(n.Inject(s), log.Close())
}

// memberTimeout limits a manual membership change.
const memberTimeout = 20 * time.Second

func applyRemedy(l *lab.Lab, remedy nemesis.Remedy, nodes []int) error {
	if remedy == nemesis.Heal {
		return heal(l)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(len(nodes))*memberTimeout)
	defer cancel()
	for _, number := range nodes {
		var err error
		switch n := l.Nodes[number-1]; remedy {
		case nemesis.Start:
			err = printIfOK(n.Start(), "%s: started", n.Name)
		case nemesis.Resume:
			err = printIfOK(n.Resume(), "%s: resumed", n.Name)
		case nemesis.Return:
			err = printIfOK(n.Readmit(ctx), "%s: is a member again", n.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func printIfOK(err error, format string, args ...any) error {
	if err == nil {
		fmt.Printf(format+"\n", args...)
	}
	return err
}

func heal(l *lab.Lab) error {
	errs := []error{l.Heal("")}
	for _, n := range l.Nodes {
		errs = append(errs, n.Thaw(), freeDisk(n), n.Resume(), clearDiskFault(n), n.SetEmpty(false), n.Start())
		if n.Offset != 0 {
			errs = append(errs, n.SetClock(0))
		}
		if n.Drift.Percent != 0 {
			errs = append(errs, n.SetDrift(0))
		}
	}
	for _, n := range l.Nodes {
		errs = append(errs, repair(n))
	}
	return printIfOK(errors.Join(errs...), "all faults are healed")
}

// clearDiskFault stops the injection of disk faults. It kills a node whose disk may have failed, so that heal restarts
// it.
func clearDiskFault(n *lab.Node) error {
	failed := n.Failed
	if err := n.ClearDiskFault(); err != nil || !failed {
		return err
	}
	return n.Kill()
}

// repair replaces a node with an empty one if a corrupt file keeps it from starting.
func repair(n *lab.Node) error {
	if !n.Damaged {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), memberTimeout)
	defer cancel()
	if n.StartAndWait(ctx) == nil {
		return nil
	}
	if err := printIfOK(n.Replace(ctx), "%s: removed and wiped, because it cannot start", n.Name); err != nil {
		return err
	}
	return n.Readmit(ctx)
}

// freeDisk frees a filled disk and kills the node, because after a write error a node stays inactive until it is
// restarted.
func freeDisk(n *lab.Node) error {
	if !n.Filled() {
		return nil
	}
	return errors.Join(n.Unfill(), n.Kill())
}

func show(l *lab.Lab) error {
	reach, err := l.Probe(probeTimeout)
	if err != nil {
		return err
	}
	for _, from := range l.Nodes {
		state := "runs"
		if !from.Running() {
			state = "is down"
		} else if from.Paused() {
			state = "is paused"
		}
		if from.Filled() {
			state += ", disk full"
		}
		switch {
		case from.Failed:
			state += ", disk failed or fails"
		case from.Traced():
			state += ", disk slow"
		}
		if from.Offset != 0 {
			state += fmt.Sprintf(", clock moved by %s", from.Offset)
		}
		if from.Drift.Percent != 0 {
			state += fmt.Sprintf(", clock runs %+d %%", from.Drift.Percent)
		}
		fmt.Printf("%s %s, connects to:", from.Name, state)
		for _, to := range l.Nodes {
			if reach[from.Name+">"+to.Name] {
				fmt.Print(" " + to.Name)
			}
		}
		fmt.Println()
	}
	return nil
}
