package main

import (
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

// judge checks the histories in dir, writes the report there and prints the verdicts, followed by a summary line.
func judge(dir string, out io.Writer) error {
	begun := time.Now()
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(checkMemory))
	f, err := loadRunInfo(dir)
	if err != nil {
		return fmt.Errorf("read the run in %s: %w", dir, err)
	}
	ops, notes, err := history.Read(filepath.Join(dir, historyFile))
	if err != nil {
		return err
	}
	p := report.Page{Command: f.Command, Commit: f.Commit, Versions: f.Versions, Date: f.Date, Processors: f.Machine,
		Network: f.Network, Note: f.Note,
		Seed: f.Seed, Schedule: f.Schedule, LeaderChanges: f.LeaderChanges, Outcomes: report.Count(ops), Faults: f.Faults}
	log, err := loadLog(dir)
	if err != nil {
		return err
	}
	replayed := check.Replay(ops, f.Faults, log)
	if f.Workload.changes() {
		judgeChanges(&p, f, ops, dir)
		p.Lost = max(p.Lost, replayed.Lost) // both counts include the lost topic changes
	}
	p.Verdicts = append(p.Verdicts, replayed.Log, replayed.Stale, check.Terms(ops, f.Faults, f.replaces()),
		check.Digest(ops))
	p.Verdicts = append(p.Verdicts, judgeFaults(f, ops)...)
	if f.Workload.has("bursts") {
		p.Verdicts = append(p.Verdicts, check.Bursts(f.Bursts, f.Faults))
	}
	if f.Workload.has("bulk") {
		p.Verdicts = append(p.Verdicts, check.Bulk(ops))
	}
	if f.Workload.has("members") {
		p.Verdicts = append(p.Verdicts, check.Members(check.MembersRun{Ops: ops, Faults: f.Faults, Stay: nodeNames(f.Nodes),
			Churned: f.replaces(), Configurations: replayed.Configurations}))
	}
	if f.Workload.messages() {
		if err := judgeMessages(&p, f, ops, dir); err != nil {
			return err
		}
	}
	if f.Workload.has("events") {
		if err := judgeEvents(&p, f, dir); err != nil {
			return err
		}
	}
	if f.Workload.has("backlogs") {
		if err := judgeBacklogs(&p, f, ops, notes, dir); err != nil {
			return err
		}
	}
	if f.Workload.has("nats") {
		verdicts, err := natsVerdicts(f, dir)
		if err != nil {
			return err
		}
		p.Verdicts = append(p.Verdicts, verdicts...)
	}
	if err := draw(&p, ops, notes, dir); err != nil {
		return err
	}
	if err := p.Write(dir); err != nil {
		return err
	}
	fmt.Fprint(out, p.Text())
	fmt.Fprintf(out, "checked in %.1f s; peak memory of this process %d MiB\n", time.Since(begun).Seconds(),
		peakMemory()>>20)
	fmt.Fprintf(out, "%sreport in %s\n%s\n", p.Untested(), shorten(dir), p.LastLine())
	if p.Broken() {
		return errBroken
	}
	return nil
}

// peakMemory is the highest resident size of this process, in bytes.
func peakMemory() int64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return int64(usage.Maxrss) << 10
}

// draw adds the timeline to the report, and links to the visualizations of non-linearizable histories.
func draw(p *report.Page, ops []history.Op, notes []history.Event, dir string) error {
	var delivered []int
	if p.Events != nil {
		delivered = p.Events.PerSecond
	}
	p.Timeline = report.MakeTimeline(ops, notes, delivered)
	pages, err := filepath.Glob(filepath.Join(dir, "history-*.html"))
	for _, page := range pages {
		p.Pictures = append(p.Pictures, filepath.Base(page))
	}
	return err
}

// judgeFaults runs the checks that belong to one kind of fault.
func judgeFaults(f runInfo, ops []history.Op) (verdicts []check.Verdict) {
	for _, k := range f.Nemesis {
		switch k {
		case schedule.Damage:
			verdicts = append(verdicts, check.Damaged(f.Faults))
		case schedule.Bandwidth:
			verdicts = append(verdicts, check.SlowLinks(ops, f.Faults))
		case schedule.Silent:
			verdicts = append(verdicts, check.Stops(ops))
		case schedule.Bootstrap:
			verdicts = append(verdicts, check.Bootstrap(ops))
		case schedule.Rollback, schedule.Zombie, schedule.Orphans, schedule.Mixed:
			verdicts = append(verdicts, check.Sequences(ops, string(k)))
		}
	}
	return verdicts
}

func judgeChanges(p *report.Page, f runInfo, ops []history.Op, dir string) {
	set := check.Set(ops)
	p.Operations, p.Acknowledged = check.Changes(ops)
	p.Lost = set.Lost
	p.Recovered = set.Recovered
	progress := check.MakeProgress(ops, f.Faults, f.Calm, nodeNames(f.size()), recoveryLimit)
	p.Progress = &progress
	p.Services = check.Services(ops, f.Faults, f.Calm)
	p.Verdicts = append(p.Verdicts, set.Verdict, check.Register(ops, linearizableTime+f.Time/20, dir), progress.Verdict)
	p.Verdicts = append(p.Verdicts, check.Steady(ops, f.Steady, f.Majority),
		check.NoQuorum(ops, f.Faults, nodeNames(f.Nodes), workload.Patience).Verdict)
	converged := check.Converge(ops, f.Faults, f.Calm, nodeNames(f.size()), check.ConvergeWithin)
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
	whole, right := check.Messages(check.MessageRun{Messages: messages, Ops: ops, Faults: f.Faults, Sinks: f.MEIDSinks})
	p.Verdicts = append(p.Verdicts, check.Tables(ops), whole, right, check.Apps(ops))
	return nil
}

func judgeEvents(p *report.Page, f runInfo, dir string) error {
	result, err := eventResult(f, dir)
	if err != nil {
		return err
	}
	p.Events = &result
	p.Verdicts = append(p.Verdicts, result.Verdicts...)
	if !f.Workload.changes() { // no other workload counts operations
		p.Operations, p.Acknowledged, p.Lost = result.Sent, result.Taken, result.LostInCalm
	}
	return nil
}

// eventResult reads and checks the event logs, which may still be growing.
func eventResult(f runInfo, dir string) (check.EventResult, error) {
	sent, err := history.Lines[check.Sent](filepath.Join(dir, sentFile))
	if err != nil {
		return check.EventResult{}, err
	}
	run := check.EventRun{Links: workload.EventLinks, Subscribers: f.Subscribers, Sent: sent, Faults: f.Faults,
		QuietFrom: f.QuietFrom}
	result := check.Events(run, func(deliver func(check.Got)) { err = history.Scan(filepath.Join(dir, gotFile), deliver) })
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
	p.Verdicts = append(p.Verdicts, check.Backlogs(check.BacklogRun{Records: records, Ops: ops, Faults: f.Faults,
		Subscribers: workload.BacklogSubscribers, OtherRelease: f.Versions[otherRelease] != ""})...)
	return nil
}

// natsVerdicts reads and checks the records of the nats workload, which may still be growing.
func natsVerdicts(f runInfo, dir string) ([]check.Verdict, error) {
	records, err := history.Lines[check.NATSRecord](filepath.Join(dir, natsFile))
	if err != nil {
		return nil, err
	}
	run := check.NATSRun{Records: records, Nodes: nodeNames(f.size()), Faults: f.Faults, QuietFrom: f.QuietFrom}
	return check.NATS(run), nil
}

func nodeNames(n int) []string {
	var out []string
	for i := range n {
		out = append(out, fmt.Sprintf("n%d", i+1))
	}
	return out
}

// shorten returns dir relative to the working directory if that is shorter.
func shorten(dir string) string {
	here, err := os.Getwd()
	if err != nil {
		return dir
	}
	if rel, err := filepath.Rel(here, dir); err == nil && len(rel) < len(dir) {
		return rel
	}
	return dir
}
