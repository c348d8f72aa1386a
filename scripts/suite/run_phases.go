package main

import (
	"context"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/operator"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
)

// phases runs the phases during which the workloads are active.
func (r *run) phases(ctx context.Context) error {
	if err := r.awaitDeliveries(ctx); err != nil {
		return err
	}
	if r.federation != nil {
		if err := r.awaitLinks(ctx); err != nil {
			return err
		}
	}
	began := r.log.Now()
	if err := r.safety(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	if r.options.byHand() {
		return r.awaitCalm(ctx, began)
	}
	if err := r.steady(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	r.liveness(ctx)
	return nil
}

// safety runs the phase in which the planned faults are injected.
func (r *run) safety(ctx context.Context) error {
	r.phase("safety")
	if r.options.scenario != nil || !r.options.byHand() {
		return r.play(ctx)
	}
	end := r.options.deadline().Add(-r.options.Time * 3 / 10)
	limit, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	r.printProgress("inject your faults during the next %s", time.Until(end).Round(time.Second))
	<-limit.Done()
	return nil
}

func (r *run) nemesis() *nemesis.Nemesis {
	n := &nemesis.Nemesis{Log: r.log, Leader: r.watch.leader, NonVoters: r.options.nonVoters(), Clients: r,
		Far: r.options.farNames(), Witness: &symptom.Witness{Nodes: r.everyNode(), Lab: r.lab, Patience: r.patience}}
	if r.lab != nil {
		n.Lab = nemesis.InLab(r.lab, r.options.size())
		if r.options.hasSpare() {
			n.Spare = r.lab.Nodes[r.options.size()].Name
		}
	} else {
		n.Hook = &r.options.user.hook
	}
	if r.federation != nil {
		n.Operator = operator.FarRecovery{Lab: r.lab, Nodes: r.options.cluster().Names}
	}
	if r.paths != nil {
		n.Operator = operator.NewPaths(r.lab)
	}
	if r.operator != nil {
		n.Operator = followedOperator{r.operator, r}
		n.Far = r.options.machines()[lab.FarSite]
		n.Witness.Nodes = slices.Concat(r.watch.nodes, r.watchFar.nodes)
	}
	n.Progress = r.printProgress
	if r.options.scenario == nil {
		n.Deadline = r.options.deadline()
	}
	return n
}

// leaveOut lists faults for which a random run has no time left, in its output and in its report.
func (r *run) leaveOut(steps ...schedule.Step) {
	for _, s := range steps {
		omission := check.Omission{What: s.What(), Reason: "it would have started after --time"}
		r.printProgress("left out: %s (%s)", omission.What, omission.Reason)
		r.runInfo.Unchecked = append(r.runInfo.Unchecked, omission)
	}
}

// minSteadyTime returns how long a lasting fault must be in place for the majority's service to be checked. Disk faults
// need longer: floe takes a while to give up on a hung disk, and a slow disk may be the leader's.
func minSteadyTime(k schedule.Kind) time.Duration {
	if k == schedule.DiskHang || k == schedule.DiskSlow {
		return 15 * time.Second
	}
	return 4 * time.Second
}

// steady runs the first third of the liveness phase, in which a fault stays on a minority and the majority must serve.
func (r *run) steady(ctx context.Context) error {
	s := r.options.plan().Lasting
	if s == nil || r.runInfo.Flaws != nil {
		return nil
	}
	// A replaced node is ready before it votes. Until it votes, a fault on a minority of the nodes could cost the
	// quorum.
	waiting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := poll(waiting, "all nodes to be voters", func() error { return allVote(waiting, r.nodes) }); err != nil {
		r.runInfo.Flaws = []check.Omission{{What: "lasting " + s.What(), Reason: "could not run: " + err.Error()}}
		return nil
	}
	if r.options.scenario == nil && time.Now().After(r.options.deadline()) {
		r.leaveOut(*s)
		return nil
	}
	r.phase("steady fault")
	outcome, err := r.nemesis().Hold(ctx, *s, func(victims []string) {
		r.printProgress("lasting fault: %s", s.What())
		if s.Length >= minSteadyTime(s.Kind) { // otherwise too short to check
			r.runInfo.Steady = check.Span{Start: r.log.Now(), End: r.log.Now() + int64(s.Length)}
			r.runInfo.Majority = slices.DeleteFunc(slices.Clone(r.runInfo.servingNodes()),
				func(name string) bool { return slices.Contains(victims, name) })
		}
	})
	r.runInfo.add(outcome)
	return err
}

// minQuietTime is how long the workloads continue, at least, after all nodes are ready again.
const minQuietTime = 5 * time.Second

// liveness runs the fault-free phase, in which every node must serve. It extends the run if the faults ended so late
// that the nodes would not get the full recoveryLimit.
func (r *run) liveness(ctx context.Context) {
	r.phase("liveness")
	r.runInfo.Calm.Start = r.log.Now()
	r.printProgress("all faults are healed")
	waiting, cancel := context.WithDeadline(ctx, r.options.until(time.Now(), recoveryLimit))
	defer cancel()
	if err := awaitReady(waiting, r.everyNode()); err != nil {
		r.log.Note("phase", "", err.Error(), nil) // the checks report the failure
		r.runInfo.Flaws = append(r.runInfo.Flaws, check.Omission{What: "the final heal", Reason: err.Error()})
		return
	}
	r.runInfo.QuietFrom = r.log.Now()
	r.printProgress("all nodes are ready again, %s after the last heal",
		time.Duration(r.runInfo.QuietFrom-r.runInfo.Calm.Start).Round(time.Millisecond))
	if r.backlogs != nil {
		r.backlogs.Release()
	}
	if r.durable != nil {
		r.durable.Release()
	}
	quiet, cancel := context.WithDeadline(ctx, r.options.until(time.Now(), minQuietTime))
	defer cancel()
	if r.federation != nil {
		r.federation.Release()
		_ = r.awaitLinks(ctx) // the checks report a link that stays down
	}
	<-quiet.Done()
}
