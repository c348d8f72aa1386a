package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
)

const (
	// memberTimeout is how long a node may take to leave the cluster or to join it. Later steps wait meanwhile.
	memberTimeout = 40 * time.Second
	// startTimeout is how long a node may take to serve or to exit. It first reads all of its data, possibly on a busy
	// machine.
	startTimeout = 15 * time.Second
)

// requireUp returns a refusal if another step keeps the node down or paused.
func (n *Nemesis) requireUp(name string) error {
	if n.down[name] > 0 || n.paused[name] > 0 || n.empty[name] > 0 {
		return &refusal{fmt.Errorf("another fault keeps %s down or paused", name), true}
	}
	return nil
}

// requireMember returns a refusal if another step has taken the node out of the cluster.
func (n *Nemesis) requireMember(name string) error {
	if exit := n.out[name]; exit != "" {
		return &refusal{fmt.Errorf("%s has not returned from %s", name, exit), true}
	}
	return nil
}

// changeMember makes one change of membership, and records its outcome.
func (n *Nemesis) changeMember(name, what string, change func(context.Context) error) error {
	err := within(memberTimeout, change)
	n.noteResult(name, what, err)
	if err != nil {
		return &refusal{error: err}
	}
	return nil
}

// removeMember takes a node out of the cluster.
func (n *Nemesis) removeMember(s step, name string) error {
	if err := n.requireMember(name); err != nil {
		return err
	}
	if err := n.requireUp(name); err != nil && NeedsProcess(s) {
		return err
	}
	n.out[name] = s.Exit // also after an error, because the outcome may be unknown
	return n.changeMember(name, string(s.Exit),
		func(ctx context.Context) error { return n.Lab.RemoveMember(ctx, name, s.Exit) })
}

// NeedsProcess reports whether a step can begin only while its victim is running.
func NeedsProcess(s schedule.Step) bool {
	return s.Exit == schedule.Leave || s.Exit == schedule.Renew || s.Kind == schedule.Damage
}

// readmit brings a node back into the cluster, if it is out.
func (n *Nemesis) readmit(name string) error {
	if n.out[name] == "" {
		return nil
	}
	err := n.requireUp(name)
	if err == nil {
		err = n.changeMember(name, "rejoin", func(ctx context.Context) error { return n.Lab.Readmit(ctx, name) })
	}
	if err == nil {
		delete(n.out, name)
	}
	return err
}

// replace is the operator's remedy for a node that cannot use its data.
func (n *Nemesis) replace(name string) error {
	if err := n.removeMember(step{Exit: schedule.Replace}, name); err != nil {
		delete(n.out, name) // it has kept its data
		return err
	}
	delete(n.damaged, name)
	return n.readmit(name)
}

// damage kills a node, corrupts one of its files and restarts it. The node may exit or start normally.
func (n *Nemesis) damage(s step, name string) error {
	if err := cmp.Or(n.requireMember(name), n.requireUp(name)); err != nil {
		return err
	}
	if n.frozen[name] > 0 || n.full[name] || n.failed[name] {
		return &refusal{fmt.Errorf("another fault of its disk keeps %s from starting", name), true}
	}
	if err := n.Lab.Kill(name); err != nil {
		return err
	}
	what, err := n.Lab.Damage(name, s.File, s.Place)
	if err != nil {
		return err
	}
	n.damaged[name] = true
	err = n.startAndWait(name)
	n.noteResult(name, "damage of "+what, err)
	f := n.faults[s.Number]
	f.Damage = &check.Damage{What: what, Started: err == nil}
	f.Sighting = check.Sighting{Symptom: check.Unconfirmable,
		Evidence: fmt.Sprintf("%s runs despite a flipped bit in %s", name, what)}
	if exit, ok := errors.AsType[*lab.StartError](err); ok {
		f.Damage.Output = exit.Output
		text := strings.TrimSpace(exit.Output)
		f.Sighting = check.Sighting{Symptom: check.Seen, Evidence: fmt.Sprintf(
			"%s cannot start with a flipped bit in %s: %s", name, what, text[strings.LastIndex(text, "\n")+1:])}
	}
	n.printf("%s", f.Evidence)
	return nil
}

func (n *Nemesis) startAndWait(name string) error {
	return within(startTimeout, func(ctx context.Context) error { return n.Lab.StartAndWait(ctx, name) })
}

// repair replaces a damaged node that cannot start. One that does start is kept, and checked once more at the end.
func (n *Nemesis) repair(name string) error {
	if !n.damaged[name] {
		return nil
	}
	if err := n.requireUp(name); err != nil || n.startAndWait(name) == nil {
		return err
	}
	return n.replace(name)
}
