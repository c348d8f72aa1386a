// Command benchrun runs floe's benchmarks. scripts/bench builds it and starts it in the repository root.
//
// A suite is one benchmark, such as ice, nats or changes. It consists of rows, each of which is one workload. Most
// suites compare two sides: floe, and a peer such as IceStorm, nats-server or etcd. Each round runs the row on fresh
// servers of one side and then of the other, so the sides never compete for the machine, and slow changes in its
// performance affect both equally. Only a failed run affects the exit code; a missed target does not.
//
// Samples are saved as JSON (results.go), from which page.go and chart.go write the tables and charts of the manual.
//
// Start reading at measure in bench.go. The files of each suite have its name as their prefix.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"floe/scripts/suite/lab"
)

const commonUsage = `Usage: scripts/bench NAME [--short] [--rounds N] [--seconds S] [--rows REGEXP] [--out DIR]
                          [--floe FILE] [--baseline FILE] [--list] [BENCHMARK FLAGS]
       scripts/bench all --out DIR    runs all, in an hour or more; skips the rows that DIR already has
       scripts/bench render DIR       writes the results in DIR into the tables and charts of the manual
  --short       a smoke test: a few rows, one round, under 90 s
  --rounds      runs of each row (5; links, rmr and scale 3); two sides alternate, and each round gives a ratio
  --seconds     how long a publisher or sender runs at full speed (1)
  --rows        only rows whose name matches: 'ordered, 4 KiB', '^start'
  --out         saves each row in DIR/bench-NAME.json as it ends, in place of an earlier result of that row;
                refuses a DIR with results of another floe binary, another machine or other flags
  --floe        measures this binary instead of building one from the source
  --baseline    compares with this floe binary instead of the peer; not for scale, growth and outage
  --list        prints the names of the rows and exits
A run also says which of the project's goals, its targets, each row reaches. They do not affect the exit code.
`

func usage() string {
	text := commonUsage
	for _, name := range suiteNames() {
		text += suites[name].usage
	}
	return text
}

// options holds the parsed command line.
type options struct {
	suite                string // a key of suites
	short, control, list bool
	resume               bool // skip the rows that --out already has
	rounds               int
	seconds              float64
	rows                 *regexp.Regexp
	out, floe, floeFlags string
	baseline             string
	settings             string // the given flags that change what a row measures
	scale                scaleOptions
	outageCap            time.Duration
}

func main() {
	lab.ServeWire() // package lab re-executes this binary to simulate a faulty network link
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// run runs the command and returns its exit code: 0, 1 if a run failed, 2 for a usage error, or 130 if interrupted.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if slices.Equal(args, []string{simulateCommand}) {
		if err := simulateApps(ctx, os.Stdin, stdout); err != nil {
			fmt.Fprintln(stderr, err)
			return 1
		}
		return 0
	}
	if len(args) == 2 && args[0] == delayLineCommand {
		fmt.Fprintln(stderr, serveDelayLine(args[1], stdout))
		return 1
	}
	command, err := parseCommand(ctx, args, stdout, stderr)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(stdout, usage())
		return 0
	}
	if err != nil {
		fmt.Fprintf(stderr, "bench: %v\n%s", err, usage())
		return 2
	}
	switch err := command(); {
	case ctx.Err() != nil:
		fmt.Fprintln(stderr, "bench: interrupted")
		return 130
	case err != nil:
		fmt.Fprintf(stderr, "bench: %v\n", err)
		return 1
	}
	return 0
}

// parseCommand checks the command line, and returns the function that carries it out.
func parseCommand(ctx context.Context, args []string, stdout, stderr io.Writer) (func() error, error) {
	switch {
	case slices.Contains(args, "-h") || slices.Contains(args, "--help"):
		return nil, flag.ErrHelp
	case len(args) == 0 || !slices.Contains(append(suiteNames(), "all", "render"), args[0]):
		return nil, errors.New("the first argument must be all, render, or one of: " + strings.Join(suiteNames(), ", "))
	case args[0] == "render" && len(args) != 2:
		return nil, errors.New("render takes the directory of the results")
	case args[0] == "render":
		return func() error { return render(args[1], "docs") }, nil
	}
	names, all := args[:1], args[0] == "all"
	if all {
		names = publicationOrder
	}
	var plan []options
	for _, name := range names {
		o, err := parse(append([]string{name}, args[1:]...))
		if err != nil {
			return nil, err
		}
		if o.resume = all; all && o.out == "" && !o.list {
			return nil, errors.New("all needs --out")
		}
		if len(o.selected()) > 0 {
			plan = append(plan, o)
		}
	}
	return func() error {
		if len(plan) == 0 {
			return errors.New("--rows matches no row; see --list")
		}
		if !plan[0].list {
			return measure(ctx, plan, stdout, stderr)
		}
		for _, o := range plan {
			for _, r := range o.selected() {
				fmt.Fprintln(stdout, r.name)
			}
		}
		return nil
	}, nil
}

// parse parses the name of a suite and its flags.
func parse(args []string) (options, error) {
	o := options{suite: args[0], outageCap: defaultOutageCap}
	rows := ""
	flags := flag.NewFlagSet("bench "+o.suite, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.BoolVar(&o.short, "short", false, "")
	flags.BoolVar(&o.list, "list", false, "")
	flags.IntVar(&o.rounds, "rounds", cmp.Or(suites[o.suite].rounds, defaultRounds), "")
	flags.Float64Var(&o.seconds, "seconds", 1, "")
	flags.StringVar(&rows, "rows", "", "")
	flags.StringVar(&o.out, "out", "", "")
	flags.StringVar(&o.floe, "floe", "", "")
	flags.StringVar(&o.baseline, "baseline", "", "")
	if own := suites[o.suite].flags; own != nil {
		own(flags, &o)
	}
	if err := flags.Parse(args[1:]); err != nil {
		return o, err
	}
	flags.Visit(func(f *flag.Flag) {
		if !slices.Contains([]string{"rounds", "rows", "out", "floe", "list", "nodes"}, f.Name) {
			o.settings = strings.TrimSpace(fmt.Sprintf("%s --%s=%s", o.settings, f.Name, f.Value))
		}
	})
	return o, o.check(flags.Args(), rows)
}

func (o *options) check(rest []string, rows string) error {
	var err error
	o.rows, err = regexp.Compile(rows)
	switch {
	case err != nil:
		return fmt.Errorf("--rows: %w", err)
	case len(rest) > 0:
		return fmt.Errorf("unexpected argument: %s", rest[0])
	case o.baseline != "" && slices.Contains([]string{"scale", growthSuite, "outage"}, o.suite):
		return fmt.Errorf("--baseline does not apply to %s", o.suite)
	case o.rounds < 1 || o.rounds > 99:
		return fmt.Errorf("--rounds %d: must be from 1 to 99", o.rounds)
	case o.seconds < 0.1 || o.seconds > 600:
		return fmt.Errorf("--seconds %v: must be from 0.1 to 600", o.seconds)
	case o.suite == "outage" && (o.outageCap < time.Second || o.outageCap > time.Hour):
		return fmt.Errorf("--cap %v: must be from 1s to 1h", o.outageCap)
	case o.scale.idle < 0:
		return fmt.Errorf("--idle %v: must not be negative", o.scale.idle)
	}
	if o.short {
		o.rounds = 1
		o.seconds = min(o.seconds, 0.5)
	}
	return nil
}

// selected returns the rows that match --rows and --short.
func (o *options) selected() []row {
	return slices.DeleteFunc(suites[o.suite].rows(o), func(r row) bool {
		return !o.rows.MatchString(r.name) || o.short && !r.short
	})
}
