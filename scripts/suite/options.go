package main

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/schedule"
)

const jepsenUsage = `usage: scripts/jepsen run [--workload graph|routes|meids|events|members|bursts|bulk,...|all] [--nemesis KIND,...|all]
                          [--nodes 3|5] [--non-voters 0|1|2] [--time 120s] [--seed N] [--report DIR] [--plan]
                          [--other-binary PATH]
                          --plan: print the faults that would come, and end
                          --other-binary: an older release that the voters start on; mixed upgrades them
       scripts/jepsen check DIR      judge the history of an earlier run again
       scripts/jepsen planted NAME   build floe with a bug and catch it; --list says which there are, all takes each
                                     in turn, today the one of the day
kinds: kill, pause, churn, damage, move, bootstrap, rollback, zombie, orphans, mixed; as root also partition, oneway,
       bridge, delay, loss, corrupt, power, diskfull, diskhang, diskerror, diskslow, clock, drift, depose, bandwidth, silent`

// options are the settings of a run.
type options struct {
	Workload  workloads       `json:"workload"`
	Nemesis   []schedule.Kind `json:"nemesis"`
	Nodes     int             `json:"nodes"`
	NonVoters int             `json:"non_voters,omitempty"`
	Time      time.Duration   `json:"time_ns"`
	Seed      uint64          `json:"seed"`
	Report    string          `json:"-"`
	Binary    string          `json:"-"`
	Plan      bool            `json:"-"`
	Lab       int             `json:"-"` // set where the run continues inside a lab
	Started   int64           `json:"-"` // when it began, in Unix nanoseconds

	// OtherBinary is the release that the voters run until a mixed fault upgrades them, or empty.
	OtherBinary string `json:"-"`
}

// shortest is the least time in which there is room for a fault.
const shortest = 20 * time.Second

// parseOptions reads the arguments of run. Every error is one of usage.
func parseOptions(args []string) (options, error) {
	o := options{}
	f := flag.NewFlagSet("run", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	workload := f.String("workload", "all", "")
	nemesis := f.String("nemesis", "all", "")
	f.IntVar(&o.Nodes, "nodes", 3, "")
	f.IntVar(&o.NonVoters, "non-voters", 0, "")
	f.DurationVar(&o.Time, "time", 120*time.Second, "")
	f.Uint64Var(&o.Seed, "seed", 0, "")
	f.StringVar(&o.Report, "report", filepath.Join("out", "jepsen"), "")
	f.BoolVar(&o.Plan, "plan", false, "")
	f.StringVar(&o.Binary, "binary", "", "")
	f.StringVar(&o.OtherBinary, "other-binary", "", "")
	f.IntVar(&o.Lab, "lab", 0, "")
	f.Int64Var(&o.Started, "started", time.Now().UnixNano(), "")
	if err := f.Parse(args); err != nil {
		return o, usage(jepsenUsage, "%v", err)
	}
	kinds, err := schedule.ParseKinds(*nemesis)
	chosen, unknown := parseWorkloads(*workload)
	switch {
	case f.NArg() > 0:
		return o, usage(jepsenUsage, "unexpected %q", f.Arg(0))
	case err != nil:
		return o, usage(jepsenUsage, "%v", err)
	case unknown != nil:
		return o, usage(jepsenUsage, "%v", unknown)
	case o.Nodes != 3 && o.Nodes != 5:
		return o, usage(jepsenUsage, "--nodes %d: 3 or 5", o.Nodes)
	case o.NonVoters < 0 || o.NonVoters > 2:
		return o, usage(jepsenUsage, "--non-voters %d: 0, 1 or 2", o.NonVoters)
	case o.Time < shortest:
		return o, usage(jepsenUsage, "--time %s: at least %s", o.Time, shortest)
	case o.Report == "":
		return o, usage(jepsenUsage, "--report needs a directory")
	case o.OtherBinary != "" && !slices.Contains(kinds, schedule.Mixed):
		return o, usage(jepsenUsage, "--other-binary needs the nemesis mixed")
	}
	o.Nemesis, o.Workload = kinds, chosen
	if !given(f, "seed") {
		o.Seed = rand.Uint64N(1_000_000_000)
	}
	o.Report, err = filepath.Abs(o.Report)
	return o, err
}

func given(f *flag.FlagSet, name string) bool {
	found := false
	f.Visit(func(x *flag.Flag) { found = found || x.Name == name })
	return found
}

func usage(text, format string, args ...any) error {
	return fmt.Errorf("%s\n%w: %s", text, errUsage, fmt.Sprintf(format, args...))
}

// command is how to repeat the run.
func (o options) command() string {
	if o.OtherBinary != "" {
		return o.baseCommand() + " --other-binary " + o.OtherBinary
	}
	return o.baseCommand()
}

// baseCommand is the command without paths, which may contain spaces.
func (o options) baseCommand() string {
	text := fmt.Sprintf("scripts/jepsen run --workload %s --nemesis %s --nodes %d --time %s --seed %d",
		o.Workload, schedule.List(o.Nemesis), o.Nodes, o.Time, o.Seed)
	if o.NonVoters > 0 {
		text += fmt.Sprintf(" --non-voters %d", o.NonVoters)
	}
	return text
}

// size is the number of permanent members. The voters come first.
func (o options) size() int { return o.Nodes + o.NonVoters }

func (o options) nonVoters() []string { return nodeNames(o.size())[o.Nodes:] }

func (o options) strikes(k schedule.Kind) bool { return slices.Contains(o.Nemesis, k) }

// arguments are those with which the run continues inside a lab.
func (o options) arguments(lab int) []string {
	words := strings.Fields(o.baseCommand())[1:]
	return append(append([]string{os.Args[0], "jepsen"}, words...),
		"--report", o.Report, "--binary", o.Binary, "--other-binary", o.OtherBinary, "--lab", fmt.Sprint(lab), "--started", fmt.Sprint(o.Started))
}

// setUp is the time left for starting the cluster before the first fault may
// come, so that a schedule depends on the options alone.
const setUp = 6 * time.Second

// faultTime is how long there are faults: the safety phase is the first 70
// percent of the run.
func (o options) faultTime() time.Duration { return o.Time*7/10 - setUp }

func (o options) schedule() []schedule.Step {
	return schedule.Make(o.Seed, o.size(), o.Nemesis, o.faultTime())
}

// least is how long a run has to be for a fault that stays.
const least = 60 * time.Second

// lasting is the fault that stays for the first third of the liveness phase.
func (o options) lasting() (schedule.Step, bool) {
	if o.Time < least {
		return schedule.Step{}, false
	}
	s, ok := schedule.Lasting(o.Seed, o.Nodes, o.Nemesis)
	s.At, s.Length = o.faultTime(), o.Time*3/10-o.calmTime()
	return s, ok
}

// calmTime is how long everything is whole at the end.
func (o options) calmTime() time.Duration { return o.Time / 5 }

// deadline is when the clients stop, at the earliest.
func (o options) deadline() time.Time { return time.Unix(0, o.Started).Add(o.Time) }

// until is when the clients stop: not before what began at a moment has had its time.
// So what comes late, on a machine that is busy, is judged like everything else.
func (o options) until(began time.Time, takes time.Duration) time.Time {
	if end := began.Add(takes); end.After(o.deadline()) {
		return end
	}
	return o.deadline()
}
