package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/scenario"
	"floe/scripts/suite/schedule"
)

const (
	// scenarioCopy is the file in the report directory that holds the run's scenario.
	scenarioCopy = "scenario.txt"
	// shippedScenarios is the directory of the scenarios that can be named without a path.
	shippedScenarios = "scripts/scenarios"
)

// callerDir returns the directory in which the user ran scripts/jepsen, which changes to the top of the repository.
func callerDir() string { return os.Getenv("JEPSEN_CALLER_DIR") }

// userPath resolves a path that the user gave.
func userPath(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(callerDir(), path)
}

func (o *options) openScenario() (*os.File, error) {
	if o.Lab != 0 {
		return os.Open(filepath.Join(o.Report, scenarioCopy)) // the original may have been a pipe
	}
	for _, path := range []string{userPath(o.scenarioPath), o.scenarioPath, o.scenarioPath + ".txt",
		filepath.Join(shippedScenarios, o.scenarioPath+".txt")} {
		if file, err := os.Open(path); !errors.Is(err, os.ErrNotExist) {
			return file, err
		}
	}
	names, _ := filepath.Glob(filepath.Join(shippedScenarios, "*.txt")) // the pattern is valid
	for i, name := range names {
		names[i] = strings.TrimSuffix(filepath.Base(name), ".txt")
	}
	return nil, fmt.Errorf("no such file; %s has %s", shippedScenarios, strings.Join(names, ", "))
}

// readScenario reads the scenario and applies its settings, unless the command line overrides them.
func (o *options) readScenario(flags *flag.FlagSet) error {
	file, err := o.openScenario()
	if err != nil {
		return o.scenarioError(err)
	}
	defer file.Close()
	if o.file, err = scenario.Read(file); err != nil {
		return o.scenarioError(err)
	}
	fromCommandLine := o.NodeFlags
	o.NodeFlags = nil
	for _, s := range o.file.Settings {
		if o.given[s.Name] && s.Name != "node-flag" || o.external() && slices.Contains(labFlags, s.Name) {
			continue
		}
		if err = flags.Set(s.Name, s.Value); err != nil {
			err = fmt.Errorf("invalid %s %q: %w", s.Name, s.Value, err)
		} else {
			err = o.checkRanges()
		}
		if err != nil {
			return o.scenarioError(&scenario.LineError{Line: s.Line, Err: err})
		}
	}
	fromFile := slices.DeleteFunc(o.NodeFlags, func(f string) bool { return slices.Contains(fromCommandLine, f) })
	o.NodeFlags = append(fromFile, fromCommandLine...)
	return nil
}

func (o *options) scenarioError(err error) error {
	return &inputError{fmt.Errorf("%s: %w", o.scenarioPath, err)}
}

// compile checks the steps of the scenario, if the run has one, against the cluster and the workloads.
func (o *options) compile() (err error) {
	if o.file == nil {
		return nil
	}
	if o.scenario, err = o.file.Compile(o.cluster()); err != nil {
		return o.scenarioError(err)
	}
	for i, s := range o.scenario.Steps {
		if o.awaitsUpgrade(s, o.scenario.Steps[:i]) {
			return o.scenarioError(&scenario.LineError{Line: s.Line,
				Err: fmt.Errorf("with --other-binary, %d mixed steps must precede %s", upgradeSteps, s.Verb)})
		}
	}
	for _, s := range o.scenario.Faults() {
		if reason := o.workloadObstacle(s); reason != "" && !o.external() {
			return o.scenarioError(&scenario.LineError{Line: s.Line, Err: fmt.Errorf("%s %s", s.Verb, reason)})
		}
	}
	if q := o.scenario.Quiet; q != nil && (o.Workload.operated() || o.Workload.has(paths) || o.Workload.has("members")) {
		return o.scenarioError(&scenario.LineError{Line: q.Line,
			Err: errors.New("quiet cannot run under the workloads members and paths, or one with procedures")})
	}
	o.Nemesis = o.scenario.Kinds()
	o.Time = max(o.Time, setUpTime+o.scenario.End+minQuietTime)
	return o.checkExpectations()
}

// upgradeSteps is the number of mixed steps that upgrade all voters, a minority at a time.
const upgradeSteps = 3

// awaitsUpgrade reports whether a step is a sequence that would meet nodes of the other release.
func (o options) awaitsUpgrade(s schedule.Step, before []schedule.Step) bool {
	if o.OtherBinary == "" || s.Kind == schedule.Mixed || nemesis.Of(s.Kind).Mode != nemesis.Sequence {
		return false
	}
	upgrades := slices.DeleteFunc(slices.Clone(before), func(s schedule.Step) bool { return s.Kind != schedule.Mixed })
	return len(upgrades) < upgradeSteps
}

func (o *options) checkExpectations() error {
	for _, e := range o.scenario.Expectations {
		if e.Condition == scenario.Lost && !slices.ContainsFunc(eventWorkloads, o.Workload.has) {
			return o.scenarioError(&scenario.LineError{Line: e.Line,
				Err: fmt.Errorf("this expectation needs one of the workloads %s", eventWorkloads)})
		}
		if e.Condition == scenario.Links && !o.Workload.has(federation) {
			return o.scenarioError(&scenario.LineError{Line: e.Line,
				Err: errors.New("this expectation needs the workload federation")})
		}
		positive, _ := e.Condition.Positive()
		// A scenario still runs if the command line leaves the MEIDs out. The expectation is then not tested.
		overridden := o.given["workload"] || o.external()
		if positive == scenario.Messages && !o.Workload.has("meids") && !overridden {
			return o.scenarioError(&scenario.LineError{Line: e.Line,
				Err: errors.New("this expectation needs the workload meids")})
		}
		if positive == scenario.Messages && slices.ContainsFunc(e.Nodes, o.cluster().IsFar) {
			return o.scenarioError(&scenario.LineError{Line: e.Line,
				Err: errors.New("messages are sent only through the nodes of east")})
		}
		if positive == scenario.Events && !o.Workload.has("events") {
			return o.scenarioError(&scenario.LineError{Line: e.Line,
				Err: errors.New("this expectation needs the workload events")})
		}
	}
	return nil
}

// checkPossible returns an error if the scenario has a fault that cannot be injected. Leaving it out would make the
// expectations meaningless.
func (o *options) checkPossible() error {
	if o.scenario == nil {
		return nil
	}
	for _, s := range o.scenario.Faults() {
		if reason := o.obstacle(s); reason != "" {
			return o.scenarioError(&scenario.LineError{Line: s.Line, Err: fmt.Errorf("%s %s", s.Verb, reason)})
		}
	}
	if s, by, found := nemesis.HealedEarly(o.scenario.Steps); found && o.external() {
		return o.scenarioError(&scenario.LineError{Line: by.EndLine, Err: fmt.Errorf(
			"a hook ends %s with heal, which would also end %q of line %d", by.Verb, s.Text, s.Line)})
	}
	return nil
}

// obstacle returns the reason why a step cannot be injected, or "" if it can.
func (o options) obstacle(s schedule.Step) string {
	f := nemesis.Of(s.Kind)
	if o.external() {
		switch {
		case f.Mode != nemesis.Overlapping:
			return "works only on a cluster that the suite starts"
		case o.user.hook.Command == "":
			return "needs --hook"
		case !slices.Contains(o.user.verbs, nemesis.VerbOf(s).Name):
			return "is not among the verbs that the hook lists"
		}
		return ""
	}
	if reason := o.workloadObstacle(s); reason != "" {
		return reason
	}
	needsRoot := f.Needs&nemesis.Root != 0 || o.Workload.has(paths)
	if needsRoot && os.Geteuid() != 0 {
		return "needs root: run the command with sudo"
	}
	if f.Needs&nemesis.Clocks != 0 && !lab.ClocksSupported() {
		return "needs an amd64 machine"
	}
	if _, err := exec.LookPath("strace"); f.Needs&nemesis.Strace != 0 && err != nil {
		return "needs strace: run scripts/install-deps"
	}
	return ""
}

// workloadObstacle returns the reason why the workloads rule out a step on any machine, or "".
func (o options) workloadObstacle(s schedule.Step) string {
	f := nemesis.Of(s.Kind)
	switch operated := o.Workload.operated(); {
	case o.Workload.has(paths):
		if !slices.Contains(pathKinds, s.Kind) {
			return "cannot run under the workload paths"
		}
	case f.Needs&nemesis.NamedHost != 0:
		return "needs the workload paths"
	case s.Kind == schedule.Recover && o.Workload.has(federation) && !o.Workload.has(durable):
		atHome := len(s.Victims) > 0 && !o.cluster().IsFar(s.Victims[0])
		if atHome || s.Variant == schedule.Stale {
			return "needs the workload linked-procedures, except from a current far node"
		}
	case f.Mode == nemesis.Procedure && !operated:
		return "needs the workload procedures or linked-procedures"
	case f.Mode != nemesis.Procedure && f.Mode != nemesis.Overlapping && operated:
		return "cannot run under a workload with procedures"
	}
	return ""
}

// impossible lists the selected kinds of which no verb can be injected.
func (o options) impossible() (omitted []check.Omission) {
	for _, kind := range o.Nemesis {
		if !slices.ContainsFunc(nemesis.Of(kind).Verbs, func(v nemesis.Verb) bool {
			return o.obstacle(schedule.Step{Kind: kind, Verb: v.Name}) == ""
		}) {
			omitted = append(omitted, check.Omission{What: string(kind), Reason: o.obstacle(schedule.Step{Kind: kind})})
		}
	}
	return omitted
}

// needs reports whether one of the selected kinds needs something.
func (o options) needs(what nemesis.Needs) bool {
	return slices.ContainsFunc(o.Nemesis, func(k schedule.Kind) bool { return nemesis.Of(k).Needs&what != 0 })
}

// schedule returns the steps of the scenario or of the seed, including those that cannot be injected.
func (o options) schedule() []schedule.Step {
	if o.scenario != nil {
		return o.scenario.Steps
	}
	return o.cluster().Schedule(o.Seed, o.Nemesis, o.faultTime(), o.firstKinds()...)
}

// firstKinds returns the faults with which a default run begins. It compares the kinds, because the command that
// repeats a run names them. A hook's default is whatever it supports.
func (o options) firstKinds() []schedule.Kind {
	if !o.external() && !slices.Equal(o.Nemesis, o.defaultKinds()) {
		return nil
	}
	first := []schedule.Kind{schedule.Kill, schedule.Partition, schedule.Power}
	return slices.DeleteFunc(first, func(k schedule.Kind) bool { return !o.injects(k) })
}

// defaultKinds returns the kinds of fault of a random run without --nemesis.
func (o options) defaultKinds() []schedule.Kind {
	switch {
	case o.Workload.operated():
		return append(nemesis.ProcedureKinds(), schedule.Kill, schedule.Pause, schedule.Partition)
	case o.Workload.has(durable):
		return nemesis.DiskKeepingKinds()
	case o.Workload.has(federation):
		return append(slices.Clip(nemesis.SiteKinds), schedule.Recover)
	}
	return nemesis.DefaultKinds()
}

// minTimeForLasting is the shortest random run that includes a lasting fault.
const minTimeForLasting = 60 * time.Second

// lasting returns the fault that a random run keeps in place for the first third of the liveness phase.
func (o options) lasting() (schedule.Step, bool) {
	if o.Time < minTimeForLasting || o.Workload.operated() {
		return schedule.Step{}, false
	}
	s, ok := o.cluster().Lasting(o.Seed, o.Nemesis)
	s.At, s.Length = o.faultTime(), o.Time*3/10-o.calmTime()
	return s, ok
}

// plan returns what the run injects: the scenario, or those faults of the seed that are possible.
func (o options) plan() *scenario.Scenario {
	if o.scenario != nil {
		return o.scenario
	}
	p := &scenario.Scenario{End: o.faultTime()}
	for _, kind := range o.Nemesis {
		if nemesis.Of(kind).Mode == nemesis.AtStart && !o.Workload.operated() {
			p.AtStart = append(p.AtStart, schedule.Step{Kind: kind})
		}
	}
	for _, s := range o.schedule() {
		// A hook need not handle one fault on top of another.
		overlaps := o.external() && len(p.Steps) > 0 && s.At < p.Steps[len(p.Steps)-1].End()
		if o.obstacle(s) == "" && !overlaps && !o.awaitsUpgrade(s, p.Steps) {
			p.Steps = append(p.Steps, s)
		}
	}
	if s, ok := o.lasting(); ok && o.obstacle(s) == "" {
		p.Lasting = &s
	}
	return p
}

// scenarioText returns the run's scenario. For a random run, it is a scenario with the same settings and faults.
func (o options) scenarioText() string {
	if o.file != nil {
		return o.file.Text
	}
	var settings []scenario.Setting
	set := func(name string, value any) {
		settings = append(settings, scenario.Setting{Name: name, Value: fmt.Sprint(value)})
	}
	if !o.external() {
		set("nodes", o.Nodes)
		set("non-voters", o.NonVoters)
	}
	set("workload", o.Workload)
	set("seed", o.Seed)
	set("time", o.Time)
	if o.Rate > 0 {
		set("rate", o.Rate)
	}
	if o.RoundTrip > 0 {
		set("round-trip", o.RoundTrip)
	}
	if o.Balancer {
		set("balancer", true)
	}
	if o.TLS {
		set("tls", true)
	}
	for _, nodeFlag := range o.NodeFlags {
		set("node-flag", nodeFlag)
	}
	return scenario.Write("The schedule of: "+o.command()+"\nCopy and edit it, and run it with --scenario FILE.",
		settings, o.plan())
}

// announce prints the seed and the faults.
func announce(o options) {
	fmt.Printf("seed %d\nrepeat with: %s\n", o.Seed, o.command())
	if o.byHand() && o.scenario == nil {
		return
	}
	p := o.plan()
	for _, s := range p.AtStart {
		fmt.Println("first:", nemesis.Summary(s.Kind))
	}
	noun := "faults"
	if len(p.Steps) == 1 {
		noun = "fault"
	}
	fmt.Printf("schedule, from when the cluster is up: %d %s in %s\n", len(p.Steps), noun, p.End)
	for _, s := range p.Steps {
		fmt.Println("  " + s.String())
	}
	if p.Lasting != nil {
		fmt.Println("then, until the final heal:", p.Lasting.What())
	}
	if n := len(p.Expectations); n > 0 {
		fmt.Println("expectations:", n)
	}
}

// printOmissions prints each reason once, after what it applies to.
func printOmissions(title string, omitted []check.Omission) {
	var reasons []string
	names := map[string][]string{}
	for _, x := range omitted {
		if names[x.Reason] == nil {
			reasons = append(reasons, x.Reason)
		}
		names[x.Reason] = append(names[x.Reason], x.What)
	}
	for _, reason := range reasons {
		fmt.Printf("%s: %s (%s)\n", title, strings.Join(names[reason], ", "), reason)
	}
}
