package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/report"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
)

const (
	// linearizableTime, plus a twentieth of the run's duration, is porcupine's timeout. It is meant to stop a search
	// that would never finish, and is long enough for a busy machine.
	linearizableTime = time.Minute
	// recoveryLimit is how soon after the last fault each node must accept changes again. It allows for a busy machine.
	recoveryLimit = 15 * time.Second
	// checkMemory is the garbage collector's soft limit while a history is checked.
	checkMemory = 1500 << 20
)

// errTooBusy means that a time limit was missed on an overloaded machine, and that nothing else failed.
var errTooBusy = errors.New("the machine was too busy to judge the run; repeat it when the machine is idle")

// errInconclusive means that the run did not do what its plan says, and that no guarantee was broken.
var errInconclusive = errors.New("the run is inconclusive")

// judge checks the histories in dir, writes the report there and prints it.
func judge(dir string, out io.Writer) error {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(checkMemory))
	begun := time.Now()
	p, err := makeReport(dir)
	if err != nil {
		return err
	}
	if err := p.Write(dir); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s\nchecked in %.1f s with %d MiB of memory; report in %s\n", p.Details(),
		time.Since(begun).Seconds(), peakMemory()>>20, shorten(filepath.Join(dir, "report.html")))
	fmt.Fprintf(out, "%s%s\n", p.Summary(), p.LastLine())
	switch p.Result {
	case check.Broken:
		return brokenError{p.Problems()}
	case check.Inconclusive:
		return errInconclusive
	case check.TooBusy:
		return errTooBusy
	}
	return nil
}

// brokenError is an errBroken that holds the verdicts that were not kept.
type brokenError struct{ problems []check.Verdict }

func (brokenError) Error() string { return errBroken.Error() }
func (brokenError) Unwrap() error { return errBroken }

// makeReport runs every check that applies to the run in dir.
func makeReport(dir string) (*report.Page, error) {
	f, err := loadRunInfo(dir)
	if err != nil {
		return nil, fmt.Errorf("read the run in %s: %w", dir, err)
	}
	ops, notes, err := history.Read(filepath.Join(dir, historyFile))
	if err != nil {
		return nil, err
	}
	scenario, err := os.ReadFile(filepath.Join(dir, "scenario.txt"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	nodes := check.ReconstructNodes(f.Faults, ops, notes)
	p := &report.Page{Command: f.Command, Commit: f.Commit, Versions: f.Versions, Date: f.Date, Processors: f.Machine,
		Network: f.Network, Note: f.Note, Seed: f.Seed, Schedule: f.Schedule, LeaderChanges: f.LeaderChanges,
		Scenario: f.ScenarioName, ScenarioText: string(scenario), External: f.External, Unchecked: f.Unchecked,
		Outcomes: report.Count(ops), Faults: shownFaults(f.Faults, nodes.Faults), NotTried: faultsNotTried(f, ops),
		Flaws: f.Flaws, Machine: check.MeasureMachine(notes)}
	f.Faults = nodes.Faults
	if !f.External {
		p.Verdicts = append(p.Verdicts, nodes.Exits)
	}
	switch {
	case f.Workload.operated():
		err = judgeProcedures(p, f, ops, dir)
	case f.Workload.has(paths):
		err = judgePaths(p, f, ops, dir)
	default:
		err = judgeWorkloads(p, f, ops, notes, dir)
	}
	if err := errors.Join(err, draw(p, ops, notes, dir)); err != nil {
		return nil, err
	}
	if f.hasRecords() {
		if err := judgeRecords(p, ops, dir); err != nil {
			return nil, err
		}
	}
	status := check.StatusRun{Verdicts: p.Verdicts, Ops: ops, Notes: notes, Faults: f.Faults, QuietFrom: f.QuietFrom}
	p.Verdicts = append(p.Verdicts, check.SilentHarm(status), check.FalseAlarms(status))
	p.Conclude(f.Expectations)
	return p, nil
}

// judgeWorkloads runs the checks of a run without procedures.
func judgeWorkloads(p *report.Page, f runInfo, ops []history.Op, notes []history.Event, dir string) (err error) {
	if f.Workload.has(durable) {
		if err := judgeDurable(p, f, ops, dir); err != nil {
			return err
		}
	}
	if f.Workload.has(latest) {
		if err := judgeLatest(p, f, dir); err != nil {
			return err
		}
	}
	if f.Workload.has(federation) {
		if f.Faults, ops, err = judgeFederation(p, f, ops, dir); err != nil {
			return err
		}
	}
	p.HomeFaults = f.Faults
	var replayed check.Replayed
	if f.External {
		skipLabChecks(p)
	} else {
		log, err := loadLog(dir)
		if err != nil {
			return err
		}
		replayed = check.Replay(ops, f.Faults, log)
		p.Verdicts = append(p.Verdicts, replayed.Log, replayed.Stale)
	}
	judgeCluster(p, f, ops, replayed.Configurations)
	if f.Workload.changes() {
		judgeChanges(p, f, ops, dir)
		p.Lost = max(p.Lost, replayed.Lost) // both counts include the lost topic changes
	}
	return judgeDelivery(p, f, ops, notes, dir)
}

// skipLabChecks lists the checks that need a node's files or its process.
func skipLabChecks(p *report.Page) {
	const noLog = "needs the Raft log on the nodes' disks"
	for _, v := range []check.Verdict{check.Untested(check.LogReplay, noLog), check.Untested(check.StaleReads, noLog),
		check.Untested(check.NoCrash, "needs the nodes' processes and their output")} {
		p.Verdicts = append(p.Verdicts, v)
		p.Unchecked = append(p.Unchecked, check.Omission{What: v.Guarantee, Reason: v.Checked})
	}
}

// shownFaults returns the recorded faults and those that were derived, by their start.
func shownFaults(recorded, actual []check.Fault) []check.Fault {
	all := slices.Clone(recorded)
	for _, f := range actual {
		if f.Derived {
			all = append(all, f)
		}
	}
	slices.SortStableFunc(all, func(a, b check.Fault) int { return cmp.Compare(a.Start, b.Start) })
	return all
}

// faultsNotTried lists each kind of fault that the run never injected, with the reason.
func faultsNotTried(f runInfo, ops []history.Op) (all []check.Omission) {
	for _, kind := range append(nemesis.Kinds(), nemesis.ProcedureKinds()...) {
		name, reason := string(kind), "Selected, but not reached in this run"
		tried := kind == schedule.Bootstrap && check.Bootstrap(ops).Result != check.NotTested
		if slices.ContainsFunc(f.Faults, func(x check.Fault) bool { return x.Kind == check.Observed }) {
			reason = "Unless you injected them by hand"
		} else if !f.injects(kind) {
			reason = "Not selected"
		}
		for _, fault := range f.Faults {
			if fault.Kind == name {
				tried, reason = tried || fault.Skipped == "" && fault.Symptom != check.Absent, "Attempted without effect"
			}
		}
		if i := slices.IndexFunc(f.Impossible, func(o check.Omission) bool { return o.What == name }); i >= 0 {
			reason = "Not possible (" + f.Impossible[i].Reason + ")"
		}
		if !tried {
			all = append(all, check.Omission{What: name, Reason: reason})
		}
	}
	return all
}

// judgeCluster runs the checks of Raft, of membership and of single kinds of fault.
func judgeCluster(p *report.Page, f runInfo, ops []history.Op, configurations []check.Configuration) {
	p.Verdicts = append(p.Verdicts, check.Terms(ops, f.Faults, f.replaces()))
	if len(f.servingNodes()) > 1 {
		p.Verdicts = append(p.Verdicts, check.Digest(ops))
	} else {
		p.Verdicts = append(p.Verdicts, check.Untested(check.EqualReplicas, "needs two nodes"))
	}
	p.Verdicts = append(p.Verdicts, judgeFaults(f, ops)...)
	if f.Workload.has("graph") && !f.External {
		p.Verdicts = append(p.Verdicts, check.Watches(ops))
	}
	if f.Workload.has("bulk") {
		p.Verdicts = append(p.Verdicts, check.Bulk(ops))
	}
	if f.Workload.has("members") {
		p.Verdicts = append(p.Verdicts, check.Members(check.MembersRun{Ops: ops, Faults: f.Faults,
			Stay: f.votingNodes(), Churned: f.replaces(), Configurations: configurations}))
	}
}

// judgeDelivery runs the checks of events and messages.
func judgeDelivery(p *report.Page, f runInfo, ops []history.Op, notes []history.Event, dir string) error {
	var errs []error
	if f.Workload.has("bursts") {
		for _, b := range f.Bursts {
			p.CountEvents(b.Events, b.Accepted)
		}
		p.AddEventVerdicts(check.Bursts(f.Bursts, f.Faults))
	}
	if f.Workload.messages() {
		errs = append(errs, judgeMessages(p, f, ops, dir))
	}
	if f.Workload.has("events") {
		errs = append(errs, judgeEvents(p, f, dir), judgeSteering(p, f, ops, dir))
	}
	if f.Workload.has("backlogs") {
		errs = append(errs, judgeBacklogs(p, f, ops, notes, dir))
	}
	if f.Workload.has("nats") {
		errs = append(errs, judgeNATS(p, f, notes, dir))
	}
	if f.Workload.has(relay) {
		errs = append(errs, judgeRelay(p, f, dir))
	}
	return errors.Join(errs...)
}

// peakMemory is the highest resident size of this process, in bytes.
func peakMemory() int64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return int64(usage.Maxrss) << 10
}

// draw adds the timeline to the report, and links to the logs and to the visualizations of non-linearizable histories.
func draw(p *report.Page, ops []history.Op, notes []history.Event, dir string) error {
	var delivered []int
	if p.Events != nil {
		delivered = p.Events.PerSecond
	}
	p.Timeline = report.MakeTimeline(ops, notes, delivered)

	files, err := os.ReadDir(dir)
	for _, file := range files {
		switch name := file.Name(); {
		case !numberedReportFile.MatchString(name):
		case filepath.Ext(name) == ".log":
			p.Logs = append(p.Logs, name)
		default:
			p.Pictures = append(p.Pictures, name)
		}
	}
	return err
}

// judgeFaults runs the checks that belong to one kind of fault.
func judgeFaults(f runInfo, ops []history.Op) (verdicts []check.Verdict) {
	for _, k := range f.Nemesis {
		switch k {
		case schedule.Damage:
			verdicts = append(verdicts, check.CorruptFiles(f.Faults))
		case schedule.Bandwidth:
			verdicts = append(verdicts, check.SlowLinks(ops, f.Faults))
		case schedule.Silent:
			verdicts = append(verdicts, check.Stops(ops))
		case schedule.Bootstrap:
			verdicts = append(verdicts, check.Bootstrap(ops))
		}
		if nemesis.Of(k).Mode == nemesis.Sequence {
			verdicts = append(verdicts, check.Sequences(ops, string(k)))
		}
	}
	return verdicts
}

func judgeChanges(p *report.Page, f runInfo, ops []history.Op, dir string) {
	set := check.Set(ops)
	p.Operations, p.Acknowledged = check.Changes(ops)
	p.HasChanges, p.Lost, p.Recovered = true, set.Lost, set.Recovered
	progress := check.Recovered(ops, f.Faults, f.Calm, f.servingNodes(), recoveryLimit)
	if f.ChangesEnded {
		progress.Verdict = check.Untested(progress.Verdict.Check, "needs changes until the end of the run")
	}
	p.Progress = &progress
	p.ChangesEnded = f.ChangesEnded
	p.Services = check.Services(ops, f.Faults, f.Calm)
	p.Verdicts = append(p.Verdicts, set.Verdict, check.Register(ops, linearizableTime+f.Time/20, dir), progress.Verdict)
	p.Verdicts = append(p.Verdicts, check.MajorityServes(ops, f.Steady, f.Majority),
		check.NoQuorum(ops, f.Faults, f.votingNodes(), workload.Patience).Verdict)
	converged := check.CaughtUp(ops, f.Faults, f.Calm, f.servingNodes(), check.CatchUpLimit)
	p.Converged = &converged
	p.Verdicts = append(p.Verdicts, check.OwnWrites(ops), converged.Verdict)
	// The endpoints of proxies may differ if the members change, or if a non-voter adds its own.
	p.Verdicts = append(p.Verdicts, check.Identity(ops, f.Workload.has("members") || f.replaces() || f.NonVoters > 0))
}

func judgeMessages(p *report.Page, f runInfo, ops []history.Op, dir string) error {
	messages, err := history.Lines[check.Message](filepath.Join(dir, messageFile))
	if err != nil {
		return err
	}
	oneTable, newestTable := check.Messages(check.MessageRun{Messages: messages, Ops: ops, Faults: f.Faults, Sinks: f.MEIDSinks})
	p.Verdicts = append(p.Verdicts, check.Tables(ops), oneTable, newestTable, check.Apps(ops))
	return nil
}

func judgeEvents(p *report.Page, f runInfo, dir string) error {
	result, err := eventResult(f, dir)
	if err != nil {
		return err
	}
	p.Events = &result
	p.Verdicts = append(p.Verdicts, result.Verdicts...)
	if !f.Workload.changes() {
		p.Operations += result.Sent
		p.Acknowledged += result.Accepted
		p.Lost += result.LostAfterFaults
	}
	return nil
}

// eventResult reads and checks the event logs, which may still be growing.
func eventResult(f runInfo, dir string) (check.EventResult, error) {
	sent, err := history.Lines[check.Publication](filepath.Join(dir, sentFile))
	if err != nil {
		return check.EventResult{}, err
	}
	run := check.EventRun{Links: workload.EventLinks, Subscribers: f.Subscribers, Sent: sent, Faults: f.markedFaults(),
		QuietFrom: f.QuietFrom}
	result := check.Events(run, func(deliver func(check.EventDelivery)) { err = history.Scan(filepath.Join(dir, gotFile), deliver) })
	return result, err
}

func judgeBacklogs(p *report.Page, f runInfo, ops []history.Op, notes []history.Event, dir string) error {
	// Nodes are not polled while the workloads are set up, which would pass for a stall and excuse the first backlogs.
	if i := slices.IndexFunc(notes, func(e history.Event) bool { return e.Func == "phase" }); i >= 0 {
		ops = slices.DeleteFunc(slices.Clone(ops), func(o history.Op) bool { return o.Start < notes[i].Time })
	}
	records, err := history.Lines[check.BacklogRecord](filepath.Join(dir, backlogFile))
	if err != nil {
		return err
	}
	for _, r := range records {
		if r.Kind == check.Accepted || r.Kind == check.Unconfirmed {
			p.CountEvents(r.Last-r.First+1, r.Kind == check.Accepted)
		}
	}
	p.AddEventVerdicts(check.Backlogs(check.BacklogRun{Records: records, Ops: ops, Faults: f.markedFaults(),
		Subscribers: workload.BacklogSubscribers, OtherRelease: f.Versions[otherRelease] != ""})...)
	return nil
}

func judgeNATS(p *report.Page, f runInfo, notes []history.Event, dir string) error {
	run, err := natsRun(f, dir)
	if err != nil {
		return err
	}
	for _, r := range run.Records {
		if r.Subscriber == "" {
			p.CountEvents(1, r.Outcome == history.OK)
		}
	}
	p.AddEventVerdicts(check.NATS(run)...)
	if f.External {
		p.AddEventVerdicts(check.Untested(check.NATSGaps, "needs a cluster that the suite starts"))
		return nil
	}
	p.AddEventVerdicts(check.NATSGapsReported(run, notes))
	return nil
}

// natsRun reads the records of the nats workload, which may still be growing.
func natsRun(f runInfo, dir string) (check.NATSRun, error) {
	records, err := history.Lines[check.NATSRecord](filepath.Join(dir, natsFile))
	return check.NATSRun{Records: records, Nodes: f.servingNodes(), Faults: f.markedFaults(), QuietFrom: f.QuietFrom}, err
}

// servingNodes returns the nodes that must serve at the end of the run.
func (f runInfo) servingNodes() []string {
	if len(f.Names) > 0 {
		return f.Names
	}
	return nodeNames(f.size())
}

func (f runInfo) votingNodes() []string {
	if len(f.Voters) > 0 {
		return f.Voters
	}
	return nodeNames(f.Nodes)
}

func nodeNames(n int) []string {
	var out []string
	for i := range n {
		out = append(out, fmt.Sprintf("n%d", i+1))
	}
	return out
}

// shorten returns dir relative to the user's working directory if that is shorter.
func shorten(dir string) string {
	here, err := filepath.Abs(callerDir())
	if err != nil {
		return dir
	}
	if rel, err := filepath.Rel(here, dir); err == nil && len(rel) < len(dir) {
		return rel
	}
	return dir
}
