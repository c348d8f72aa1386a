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

const jepsenUsage = `usage: scripts/jepsen run [--workload WORKLOAD,...|all] [--nemesis KIND,...|all]
                          [--nodes 3|5] [--non-voters 0|1|2] [--time 120s] [--seed N] [--report DIR] [--plan]
                          [--other-binary PATH]
                          --plan: print the fault schedule and exit
                          --other-binary: an older release that the voters start on; mixed upgrades them
       scripts/jepsen check DIR      check the history of an earlier run again
       scripts/jepsen planted NAME   build floe with a bug and catch it; --list lists the bugs, all runs each
                                     in turn, today runs the one for the current date
workloads: graph, routes, meids, events, members, bursts, bulk, backlogs, nats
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
	Lab       int             `json:"-"` // the lab's number, once the run has re-executed inside it
	Started   int64           `json:"-"` // the start of the run, in Unix nanoseconds

	// OtherBinary is the release that the voters run until a mixed fault upgrades them, or empty.
	OtherBinary string `json:"-"`
}

// minRunTime is the shortest run that has time for a fault.
const minRunTime = 20 * time.Second

// parseOptions parses the arguments of scripts/jepsen run.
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
		return o, usage(jepsenUsage, "--nodes %d: want 3 or 5", o.Nodes)
	case o.NonVoters < 0 || o.NonVoters > 2:
		return o, usage(jepsenUsage, "--non-voters %d: want 0, 1 or 2", o.NonVoters)
	case o.Time < minRunTime:
		return o, usage(jepsenUsage, "--time %s: want at least %s", o.Time, minRunTime)
	case o.Report == "":
		return o, usage(jepsenUsage, "--report needs a directory")
	case o.OtherBinary != "" && !slices.Contains(kinds, schedule.Mixed):
		return o, usage(jepsenUsage, "--other-binary needs the nemesis mixed")
	}
	o.Nemesis, o.Workload = kinds, chosen
	if !flagIsSet(f, "seed") {
		o.Seed = rand.Uint64N(1_000_000_000)
	}
	o.Report, err = filepath.Abs(o.Report)
	return o, err
}

func flagIsSet(f *flag.FlagSet, name string) bool {
	found := false
	f.Visit(func(x *flag.Flag) { found = found || x.Name == name })
	return found
}

func usage(text, format string, args ...any) error {
	return fmt.Errorf("%s\n%w: %s", text, errUsage, fmt.Sprintf(format, args...))
}

// command returns the command line that repeats the run.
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

func (o options) injects(k schedule.Kind) bool { return slices.Contains(o.Nemesis, k) }

// arguments returns the command line with which the run re-executes inside a lab.
func (o options) arguments(lab int) []string {
	words := strings.Fields(o.baseCommand())[1:]
	return append(append([]string{os.Args[0], "jepsen"}, words...),
		"--report", o.Report, "--binary", o.Binary, "--other-binary", o.OtherBinary, "--lab", fmt.Sprint(lab),
		"--started", fmt.Sprint(o.Started))
}

// setUpTime is the time reserved for starting the cluster. It is fixed so that the schedule depends only on the
// options.
const setUpTime = 6 * time.Second

// faultTime returns the length of the schedule. The safety phase ends after 70 percent of the run.
func (o options) faultTime() time.Duration { return o.Time*7/10 - setUpTime }

func (o options) schedule() []schedule.Step {
	return schedule.Make(o.Seed, o.size(), o.Nemesis, o.faultTime())
}

// minTimeForLasting is the shortest run that includes a lasting fault.
const minTimeForLasting = 60 * time.Second

// lasting returns the fault that stays in place for the first third of the liveness phase.
func (o options) lasting() (schedule.Step, bool) {
	if o.Time < minTimeForLasting {
		return schedule.Step{}, false
	}
	s, ok := schedule.Lasting(o.Seed, o.Nodes, o.Nemesis)
	s.At, s.Length = o.faultTime(), o.Time*3/10-o.calmTime()
	return s, ok
}

// calmTime returns the length of the fault-free period at the end of the run.
func (o options) calmTime() time.Duration { return o.Time / 5 }

// deadline returns the earliest time at which the clients stop.
func (o options) deadline() time.Time { return time.Unix(0, o.Started).Add(o.Time) }

// until returns the run's deadline or began+takes, whichever is later. A phase that starts late on a busy machine thus
// still gets its full time.
func (o options) until(began time.Time, takes time.Duration) time.Time {
	if end := began.Add(takes); end.After(o.deadline()) {
		return end
	}
	return o.deadline()
}
