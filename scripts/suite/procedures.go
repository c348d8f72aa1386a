package main

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/operator"
	"floe/scripts/suite/report"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
)

// The workloads under which an operator's procedures run, on one cluster or on two. Each runs alone, because the other
// workloads and their checks assume fixed machines and one history.
const (
	procedures       = "procedures"
	linkedProcedures = "linked-procedures"
)

func (w workloads) operated() bool { return w.has(procedures) || w.has(linkedProcedures) }

// machines returns the names of each site's machines in a run with procedures, which has a spare for each node.
func (o options) machines() map[string][]string {
	return map[string][]string{lab.HomeSite: nodeNames(2 * o.size()), lab.FarSite: lab.FarNames(2 * len(o.farNames()))}
}

func (r *run) createOperator() error {
	r.programs = &workload.Programs{Records: r.programLog, Host: r.lab.ClientHost()}
	for _, name := range []string{lab.HomeSite, lab.FarSite} {
		machines, err := labNodes(r.lab, r.lab.Site(name == lab.FarSite))
		if err != nil {
			return err
		}
		if len(r.options.machines()[name]) > 0 {
			r.programs.Sites = append(r.programs.Sites, workload.Site{Name: name, Nodes: machines})
		}
	}
	r.operator = operator.New(r.lab, r.log, r.programs)
	r.programs.InService = r.operator.InService
	r.watch.nodes = r.programs.Sites[0].Nodes
	r.watch.inService, r.watchFar.inService = r.operator.InService, r.operator.InService
	r.followMembers()
	return nil
}

func (r *run) followMembers() {
	r.nodes, r.far = r.programs.Members(lab.HomeSite), r.programs.Members(lab.FarSite)
}

// followedOperator is an operator whose changes of machines and of the leader the run follows.
type followedOperator struct {
	*operator.Operator
	run *run
}

// Begin implements nemesis.Operator.
func (o followedOperator) Begin(s schedule.Step, victims []string) error {
	err := o.Operator.Begin(s, victims)
	o.run.followMembers()
	if slices.Contains([]schedule.Kind{schedule.Restore, schedule.Recover, schedule.PutBack}, s.Kind) {
		o.run.watch.forgetTerm()
	}
	return err
}

// finishProcedures waits until the programs have their events and tables, or those count as held up.
func (r *run) finishProcedures(ctx context.Context) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	r.watchNodes(ctx, &watching)
	r.operator.Finish()
	r.finishRecords(ctx)
	r.programs.PublishRound()
	awaited := func(v check.Verdict) bool {
		return v.IsBroken() && (v.Check == check.ProceduresNoLoss || v.Check == check.RMRApplications)
	}
	for end := time.Now().Add(check.HoldLimit); ctx.Err() == nil && time.Now().Before(end); {
		time.Sleep(healthPace)
		r.programs.NoteTables()
		result, err := procedureResult(r.runInfo, r.options.Report)
		if err != nil || !slices.ContainsFunc(result.Verdicts, awaited) {
			return
		}
	}
}

// procedureResult reads and checks the records of the programs, which may still be growing.
func procedureResult(f runInfo, dir string) (check.EventResult, error) {
	records, err := history.Lines[check.ProgramRecord](filepath.Join(dir, programFile))
	return check.Procedures(check.ProcedureRun{Records: records, Faults: f.markedFaults(), Sites: f.machines()}), err
}

// judgeProcedures runs the checks of a run with procedures.
func judgeProcedures(p *report.Page, f runInfo, ops []history.Op, dir string) error {
	result, err := procedureResult(f, dir)
	p.Events, p.HomeFaults = &result, f.Faults
	p.Operations, p.Acknowledged, p.Lost = result.Sent, result.Accepted, result.LostAfterFaults
	p.Verdicts = append(append(p.Verdicts, check.ProcedureSteps(ops)), result.Verdicts...)
	for _, id := range []check.ID{check.LogReplay, check.StaleReads, check.OneLeaderPerTerm, check.EqualReplicas} {
		p.Verdicts = append(p.Verdicts, check.Untested(id, "needs a workload under which the Raft log is never replaced"))
	}
	return err
}
