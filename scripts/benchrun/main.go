// Command benchrun runs floe's benchmarks. scripts/bench builds it and starts it in the repository root.
//
// A suite is one benchmark: ice, nats, rmr, changes, scale or outage. It consists of rows, each of which is one
// workload. Most suites compare two sides: floe, and a peer such as IceStorm, nats-server or etcd. Each round runs the
// row on fresh servers of one side and then of the other, so the sides never compete for the machine, and slow changes
// in its performance affect both equally. Only a failed run affects the exit code; a missed target does not.
//
// Start reading at measure in bench.go. The files of each suite have its name as their prefix.
package main

import (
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
  --short       a smoke test: a few rows, one round, under 90 s
  --rounds      runs of each row (3); with two sides they alternate, and the ratio is that of the medians
  --seconds     how long a publisher or sender runs at full speed (1)
  --rows        only rows whose name matches: '1->1 oneway', '^start'
  --out         also writes bench-NAME.json and bench-NAME.md there
  --floe        measures this binary instead of building one from the source
  --baseline    compares with this floe binary instead of the peer; not for scale and outage
  --list        prints the names of the rows and exits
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
	rounds               int
	seconds              float64
	rows                 *regexp.Regexp
	out, floe, floeFlags string
	baseline             string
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
	if slices.Equal(args, []string{delayLineCommand}) {
		fmt.Fprintln(stderr, serveDelayLine(stdout))
		return 1
	}
	o, err := parse(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(stdout, usage())
		return 0
	}
	if err != nil {
		fmt.Fprintf(stderr, "bench: %v\n%s", err, usage())
		return 2
	}
	if o.list {
		err = list(o, stdout)
	} else {
		err = measure(ctx, o, stdout, stderr)
	}
	switch {
	case ctx.Err() != nil:
		fmt.Fprintln(stderr, "bench: interrupted")
		return 130
	case err != nil:
		fmt.Fprintf(stderr, "bench: %v\n", err)
		return 1
	}
	return 0
}

func parse(args []string) (options, error) {
	if len(args) > 0 && (args[0] == "-h" || args[0] == "--help") {
		return options{}, flag.ErrHelp
	}
	if len(args) == 0 || !slices.Contains(suiteNames(), args[0]) {
		return options{}, errors.New("the first argument must be one of: " + strings.Join(suiteNames(), ", "))
	}
	o := options{suite: args[0]}
	rows := ""
	flags := flag.NewFlagSet("bench "+o.suite, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.BoolVar(&o.short, "short", false, "")
	flags.BoolVar(&o.list, "list", false, "")
	flags.IntVar(&o.rounds, "rounds", 3, "")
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
	case o.baseline != "" && (o.suite == "scale" || o.suite == "outage"):
		return fmt.Errorf("--baseline does not apply to %s", o.suite)
	case o.rounds < 1 || o.rounds > 99:
		return fmt.Errorf("--rounds %d: must be from 1 to 99", o.rounds)
	case o.seconds < 0.1 || o.seconds > 600:
		return fmt.Errorf("--seconds %v: must be from 0.1 to 600", o.seconds)
	}
	if o.short {
		o.rounds = 1
		o.seconds = min(o.seconds, 0.5)
	}
	return nil
}

// list prints the names of the rows that would run.
func list(o options, stdout io.Writer) error {
	rows, err := o.selected()
	for _, r := range rows {
		fmt.Fprintln(stdout, r.name)
	}
	return err
}

// selected returns the rows that match --rows and --short, or an error if there are none.
func (o *options) selected() ([]row, error) {
	var out []row
	for _, r := range suites[o.suite].rows(o) {
		if o.rows.MatchString(r.name) && (!o.short || r.short) {
			out = append(out, r)
		}
	}
	if len(out) == 0 {
		return nil, errors.New("--rows matches no row; see --list")
	}
	return out, nil
}
