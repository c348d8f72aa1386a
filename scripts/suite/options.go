package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/scenario"
	"floe/scripts/suite/schedule"
)

const jepsenUsage = `usage: scripts/jepsen run [FLAGS]                   random faults on a new cluster
       scripts/jepsen run --scenario FILE [FLAGS]   the steps of a file; see scripts/scenarios
       scripts/jepsen run --addr HOST:PORT,... [--hook COMMAND] [FLAGS]   on a cluster that you started
       scripts/jepsen check DIR                     check the history of an earlier run again
       scripts/jepsen planted NAME                  build floe with a bug and catch it; --list lists the bugs,
                                                    all or NAME,NAME... runs each in turn, today picks one by date
       scripts/jepsen --help                        list the flags and the faults`

func jepsenHelp() string {
	return jepsenUsage + `

Flags:
  --workload NAME,...|all   ` + strings.Join(allWorkloads, ", ") + `;
                            all omits durable; latest and crowd; relay; federation, which adds a second cluster; procedures and
                            linked-procedures, which the steps from deploy to throw need; and paths, for hide and nonames
  --nemesis KIND,...|all    ` + wrapKinds() + `
  --time 120s, --seed N     the length and the seed of a random run
  --rate N                  messages a second for each node in the workloads nats and relay; events sends half as many
  --report DIR              where the report goes (out/jepsen)
  --plan                    check the arguments, print the faults and exit
For a new cluster:
  --known-failures          with --scenario: exit 0 only if exactly the failures in ` + knownFailuresFile + ` occur
  --nodes 3|5, --non-voters 0|1|2
  --node-flag FLAG          a flag of floe start for every node, such as --node-flag=--timing=wan; may be repeated
  --tls                     use certificates, a gossip key, an access token and join tokens
  --balancer                with the workload federation: east reaches west only through a load balancer; needs root
  --round-trip TIME         the distance between the nodes, or with two clusters between those, such as 80ms; needs root
  --far-binary PATH         with the workload federation: another release, which west runs throughout
  --other-binary PATH       an older release that the voters start on; mixed upgrades them
With --addr:
  --hook COMMAND            injects the faults; see scripts/hooks. Without it, inject them by hand
  --client-host IP          the address at which the nodes reach this machine
  --token-file FILE, --tls-ca FILE, --tls-cert FILE, --tls-key FILE   as for floe, as are FLOE_TOKEN and FLOE_TLS_CA

A step of a scenario is "TIME VERB [for TIME]". A node is n1, leader, follower or all. * needs root.
With two clusters, w1 to w3 are the far nodes, and a SITE is east or west.
` + nemesis.Help(func(nemesis.Mode) bool { return true }) + "    " +
		strings.ReplaceAll(scenario.ExpectationSyntax, ", or ", "\n    ") + "\n    " + scenario.AwaitSyntax +
		"\n    " + scenario.QuietSyntax + "\n\nSee docs/operate/failure-testing.md."
}

// wrapKinds lists the kinds of fault in the second column of the help text.
func wrapKinds() string {
	var lines []string
	for kinds := range slices.Chunk(append(nemesis.Kinds(), nemesis.ProcedureKinds()...), 10) {
		lines = append(lines, strings.ReplaceAll(schedule.List(kinds), ",", ", "))
	}
	return strings.Join(lines, ",\n"+strings.Repeat(" ", 28))
}

// options are the settings of a run.
type options struct {
	Workload  workloads       `json:"workload"`
	Nemesis   []schedule.Kind `json:"nemesis"`
	Nodes     int             `json:"nodes"`
	NonVoters int             `json:"non_voters,omitempty"`
	Time      time.Duration   `json:"time_ns"`
	Seed      uint64          `json:"seed"`
	NodeFlags []string        `json:"node_flags,omitempty"`
	TLS       bool            `json:"tls,omitempty"`
	Balancer  bool            `json:"balancer,omitempty"`
	RoundTrip time.Duration   `json:"round_trip_ns,omitempty"`
	Rate      int             `json:"rate,omitempty"`
	Report    string          `json:"-"`
	Binary    string          `json:"-"`
	Plan      bool            `json:"-"`
	Lab       int             `json:"-"` // the lab's number, once the run has re-executed inside it
	Started   int64           `json:"-"` // the start of the run, in Unix nanoseconds

	// OtherBinary is the release that the voters run until a mixed fault upgrades them, or empty.
	OtherBinary string `json:"-"`
	// FarBinary is the release that the far cluster runs, or empty.
	FarBinary string `json:"-"`

	// knownFailures makes the exit code compare the failures with knownFailuresFile.
	knownFailures bool
	// scenarioPath is the argument of --scenario, and file its content. compile sets scenario.
	scenarioPath string
	file         *scenario.File
	scenario     *scenario.Scenario
	// user describes the cluster of --addr.
	user userCluster
	// given holds the names of the flags on the command line, and args the command line itself.
	given map[string]bool
	args  []string
}

// minRunTime is the shortest random run that has time for a fault.
const minRunTime = 20 * time.Second

// maxRate is the limit of --rate.
const maxRate = 10_000

// labFlags apply only to a new cluster, and userFlags only to that of --addr.
var (
	labFlags = []string{"nodes", "non-voters", "node-flag", "tls", "balancer", "round-trip", "far-binary",
		"other-binary", "known-failures"}
	userFlags = []string{"hook", "client-host", "token-file", "tls-ca", "tls-cert", "tls-key"}
)

func (o *options) flags() *flag.FlagSet {
	f := flag.NewFlagSet("run", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Func("workload", "", func(text string) (err error) {
		o.Workload, err = parseWorkloads(text)
		return err
	})
	f.Func("nemesis", "", func(text string) (err error) {
		o.Nemesis, err = nemesis.ParseKinds(text)
		return err
	})
	f.IntVar(&o.Nodes, "nodes", 3, "")
	f.IntVar(&o.NonVoters, "non-voters", 0, "")
	f.DurationVar(&o.Time, "time", 0, "")
	f.Uint64Var(&o.Seed, "seed", rand.Uint64N(1_000_000_000), "")
	f.StringVar(&o.Report, "report", filepath.Join("out", "jepsen"), "")
	f.BoolVar(&o.Plan, "plan", false, "")
	f.StringVar(&o.scenarioPath, "scenario", "", "")
	f.BoolVar(&o.knownFailures, "known-failures", false, "")
	f.Func("node-flag", "", o.addNodeFlag)
	f.BoolVar(&o.TLS, "tls", false, "")
	f.BoolVar(&o.Balancer, "balancer", false, "")
	f.StringVar(&o.Binary, "binary", "", "")
	f.StringVar(&o.OtherBinary, "other-binary", "", "")
	f.StringVar(&o.FarBinary, "far-binary", "", "")
	f.DurationVar(&o.RoundTrip, "round-trip", 0, "")
	f.IntVar(&o.Rate, "rate", 0, "")
	f.IntVar(&o.Lab, "lab", 0, "")
	f.Int64Var(&o.Started, "started", time.Now().UnixNano(), "")
	o.user.declare(f)
	return f
}

// parseOptions parses the arguments of scripts/jepsen run, and the scenario that they name.
func parseOptions(args []string) (options, error) {
	o := options{args: args, given: map[string]bool{}}
	f := o.flags()
	if err := f.Parse(args); err != nil {
		return o, usage(jepsenUsage, "%v", err)
	}
	if f.NArg() > 0 {
		return o, usage(jepsenUsage, "unexpected %q", f.Arg(0))
	}
	f.Visit(func(x *flag.Flag) { o.given[x.Name] = true })
	if err := errors.Join(o.checkCombination(), o.checkRanges()); err != nil {
		return o, usage(jepsenUsage, "%v", err)
	}
	if o.given["report"] {
		o.Report = userPath(o.Report)
	}
	var err error
	if o.Report, err = filepath.Abs(o.Report); err != nil {
		return o, err
	}
	if o.given["scenario"] {
		if err := o.readScenario(f); err != nil {
			return o, err
		}
	}
	o.setDefaults()
	switch linked := o.Workload.has(federation); {
	case o.Workload.operated() && (len(o.Workload) > 1 || o.external() || o.NonVoters > 0):
		return o, usage(jepsenUsage, "a workload with procedures cannot be used with another, with --addr or with non-voters")
	case o.Workload.has(paths) && (len(o.Workload) > 1 || o.external() || o.NonVoters > 0 || o.TLS):
		return o, usage(jepsenUsage, "the workload paths cannot be used with another, with --addr, with --tls or with non-voters")
	case o.Workload.has(paths) && o.file == nil:
		return o, usage(jepsenUsage, "the workload paths needs --scenario")
	case o.Workload.has(relay) && (o.Workload.messages() || o.Workload.has(recordsWorkload) || o.external()):
		return o, usage(jepsenUsage, "the workload relay owns the routes, so it cannot be used with routes, meids, records or --addr")
	case o.RoundTrip > 0 && o.Balancer:
		return o, usage(jepsenUsage, "--round-trip cannot be used with a balancer")
	case o.FarBinary != "" && !linked:
		return o, usage(jepsenUsage, "--far-binary needs the workload federation")
	case o.Balancer && !linked:
		return o, usage(jepsenUsage, "--balancer needs the workload federation")
	case linked && o.external():
		return o, usage(jepsenUsage, "the workload federation starts its own clusters, so it cannot be used with --addr")
	case o.Workload.has(durable) && o.external():
		return o, usage(jepsenUsage, "the workload durable must know which disks were lost, so it cannot be used with --addr")
	case o.Workload.has(crowd) && !o.Workload.has(latest):
		return o, usage(jepsenUsage, "the workload crowd needs the workload latest")
	case o.Workload.has(latest) && o.external():
		return o, usage(jepsenUsage, "the workload latest must know which nodes crashed, so it cannot be used with --addr")
	case o.Workload.has(recordsWorkload) && o.external():
		return o, usage(jepsenUsage, "the workload records changes access, so it cannot be used with --addr")
	case linked && o.Workload.has("members"):
		return o, usage(jepsenUsage, "the workloads federation and members cannot run together; use --nemesis churn")
	}
	if o.external() {
		return o, nil // the rest depends on the cluster
	}
	if err := o.compile(); err != nil {
		return o, err
	}
	if o.OtherBinary != "" && !o.injects(schedule.Mixed) {
		return o, usage(jepsenUsage, "--other-binary needs the nemesis mixed")
	}
	return o, nil
}

func (o *options) checkCombination() error {
	for _, name := range labFlags {
		if o.given[name] && o.external() {
			return fmt.Errorf("--%s applies to a new cluster, not to that of --addr", name)
		}
	}
	for _, name := range userFlags {
		if o.given[name] && !o.external() {
			return fmt.Errorf("--%s needs --addr", name)
		}
	}
	switch {
	case o.given["scenario"] && o.given["nemesis"]:
		return errors.New("--nemesis selects random faults, so it cannot be used with --scenario")
	case o.given["nemesis"] && o.external() && o.user.hook.Command == "":
		return errors.New("--nemesis with --addr needs --hook")
	case o.given["time"] && !o.given["scenario"] && o.Time < minRunTime:
		return fmt.Errorf("--time %s: want at least %s", o.Time, minRunTime)
	case o.given["scenario"] && o.scenarioPath == "":
		return errors.New("--scenario needs a file")
	case o.knownFailures && !o.given["scenario"]:
		return errors.New("--known-failures needs --scenario")
	case o.Report == "":
		return errors.New("--report needs a directory")
	}
	return nil
}

// checkRanges checks the values that a scenario can set too.
func (o *options) checkRanges() error {
	switch {
	case o.Nodes != 3 && o.Nodes != 5:
		return fmt.Errorf("nodes %d: want 3 or 5", o.Nodes)
	case o.NonVoters < 0 || o.NonVoters > 2:
		return fmt.Errorf("non-voters %d: want 0, 1 or 2", o.NonVoters)
	case o.RoundTrip < 0:
		return fmt.Errorf("round-trip %s: want a positive time", o.RoundTrip)
	case o.Rate < 0 || o.Rate > maxRate:
		return fmt.Errorf("rate %d: want 1 to %d", o.Rate, maxRate)
	case o.Time < 0:
		return fmt.Errorf("time %s: want a positive time", o.Time)
	}
	return nil
}

func (o *options) setDefaults() {
	switch {
	case o.Workload != nil:
	case o.external():
		o.Workload = externalWorkloads
	case o.file != nil:
		o.Workload = scenarioWorkloads
	default:
		o.Workload = allWorkloads
	}
	if o.file != nil {
		return
	}
	if o.Nemesis == nil {
		o.Nemesis = o.defaultKinds()
	}
	if o.Time == 0 {
		o.Time = 2 * time.Minute
	}
}

var nodeFlagSyntax = regexp.MustCompile(`^(?:--)?([a-z][a-z0-9-]*)(?:(=|\s+)(.*))?$`)

// reservedNodeFlags are the flags of floe start on which the lab and the clients depend.
var reservedNodeFlags = []string{"id", "data", "bind", "advertise", "peer", "http", "ice", "nats", "rmr", "rtg",
	"port-offset", "join", "bootstrap-expect", "non-voter", "tls-ca", "tls-cert", "tls-key"}

// addNodeFlag accepts a flag with or without its dashes, and with "=" or a space before its value.
func (o *options) addNodeFlag(text string) error {
	m := nodeFlagSyntax.FindStringSubmatch(strings.TrimSpace(text))
	switch {
	case m == nil:
		return errors.New("want one flag of floe start, such as --timing=wan")
	case slices.Contains(reservedNodeFlags, m[1]):
		return fmt.Errorf("the suite sets --%s itself", m[1])
	case m[2] == "":
		o.NodeFlags = append(o.NodeFlags, "--"+m[1])
	default:
		o.NodeFlags = append(o.NodeFlags, "--"+m[1]+"="+m[3])
	}
	return nil
}

func usage(text, format string, args ...any) error {
	return fmt.Errorf("%s\n%w: %s", text, errUsage, fmt.Sprintf(format, args...))
}

// command returns the command line that repeats the run.
func (o options) command() string {
	words := []string{"scripts/jepsen", "run"}
	add := func(name string, value any) { words = append(words, "--"+name, shellescape.Quote(fmt.Sprint(value))) }
	if o.file != nil {
		add("scenario", o.scenarioPath)
	}
	add("workload", o.Workload)
	if o.file == nil && len(o.Nemesis) > 0 {
		add("nemesis", schedule.List(o.Nemesis))
	}
	if !o.external() {
		add("nodes", o.Nodes)
	}
	if o.file == nil || o.given["time"] {
		add("time", o.Time)
	}
	add("seed", o.Seed)
	if o.Rate > 0 {
		add("rate", o.Rate)
	}
	if o.external() {
		o.user.repeat(add)
		return strings.Join(words, " ")
	}
	if o.NonVoters > 0 {
		add("non-voters", o.NonVoters)
	}
	for _, nodeFlag := range o.NodeFlags {
		add("node-flag", nodeFlag)
	}
	if o.OtherBinary != "" {
		add("other-binary", o.OtherBinary)
	}
	if o.FarBinary != "" {
		add("far-binary", o.FarBinary)
	}
	if o.RoundTrip > 0 {
		add("round-trip", o.RoundTrip)
	}
	if o.Balancer {
		words = append(words, "--balancer")
	}
	if o.TLS {
		words = append(words, "--tls")
	}
	return strings.Join(words, " ")
}

// arguments returns the command line with which the run re-executes inside a lab.
func (o options) arguments(lab int) []string {
	return slices.Concat([]string{os.Args[0], "jepsen", "run"}, o.args, []string{"--seed", fmt.Sprint(o.Seed),
		"--report", o.Report, "--binary", o.Binary, "--lab", fmt.Sprint(lab), "--started", fmt.Sprint(o.Started)})
}

// external reports whether the run tests a cluster that the user started.
func (o options) external() bool { return o.user.addresses != nil }

// size is the number of permanent members. The voters come first.
func (o options) size() int { return o.Nodes + o.NonVoters }

// cluster describes the permanent members.
func (o options) cluster() nemesis.Cluster {
	if o.external() {
		return nemesis.Cluster{Names: o.user.hook.Nodes, Voters: o.Nodes}
	}
	return nemesis.Cluster{Names: append(nodeNames(o.size()), o.farNames()...), Voters: o.Nodes, Far: len(o.farNames()),
		KeepDisks: o.Workload.has(durable), OnlyFarRecovery: o.Workload.has(federation)}
}

func (o options) nonVoters() []string { return o.cluster().Names[o.Nodes:o.size()] }

func (o options) injects(k schedule.Kind) bool { return slices.Contains(o.Nemesis, k) }

// setUpTime is the time reserved for starting the cluster. It is fixed so that the schedule depends only on the
// options.
const setUpTime = 6 * time.Second

// faultTime returns the length of a random schedule. The safety phase ends after 70 percent of the run.
func (o options) faultTime() time.Duration { return o.Time*7/10 - setUpTime }

// calmTime returns the length of the fault-free period at the end of a random run.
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
