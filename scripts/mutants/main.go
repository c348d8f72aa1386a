// Command mutants puts small faults into Go packages, one at a time, and lists those that no test notices. Run it
// through scripts/soak mutants.
//
// All mutants of a package are compiled into one test binary, and an environment variable switches one on (see
// switch.go.txt). A first run of each test records the mutants that would have changed a value in it, and only those
// tests are run against a mutant. The order is random, so a run that ends at its time limit is a fair sample.
//
// Some mutants change no behaviour, so survivors do not fail the run. Tests should catch nine in ten of the others.
//
// gremlins does not serve here: it has no time limit or sampling, compiles each mutant, counts one that does not
// compile as caught, and cannot drop a clause, a statement or a field.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

type options struct {
	packages, tests []string
	since           string
	match           *regexp.Regexp
	limit, patience time.Duration
	sample, workers int
	seed            uint64
	short           bool
}

func main() {
	o, err := parseOptions(os.Args[1:])
	if errors.Is(err, pflag.ErrHelp) {
		return
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, ".", o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func parseOptions(args []string) (options, error) {
	var o options
	flags := pflag.NewFlagSet("scripts/soak mutants [FLAG...] [PACKAGE...]", pflag.ContinueOnError)
	flags.StringVar(&o.since, "since", "", "mutate only the lines changed since this `commit` (without packages, the last release)")
	match := flags.String("match", "", "mutate only where FILE:LINE matches this `regexp`")
	flags.StringSliceVar(&o.tests, "tests", nil, "run the tests of these `packages` after a package's own")
	flags.DurationVar(&o.limit, "time", 10*time.Minute, "stop after this time")
	flags.DurationVar(&o.patience, "patience", 5*time.Second, "how much longer than five times its usual time a test may take")
	flags.IntVar(&o.sample, "sample", 0, "try only this many mutants")
	flags.IntVar(&o.workers, "workers", max(1, runtime.NumCPU()/2), "mutants to try at once")
	flags.Uint64Var(&o.seed, "seed", 0, "seed of the order (default random)")
	flags.BoolVar(&o.short, "short", false, "run the tests with -short")
	err := flags.Parse(args)
	if err != nil {
		return o, err
	}
	if o.limit <= 0 || o.patience <= 0 || o.workers <= 0 || flags.Changed("sample") && o.sample <= 0 {
		return o, errors.New("--time, --patience, --sample and --workers must be positive")
	}
	if !flags.Changed("seed") {
		o.seed = rand.Uint64N(1e6)
	}
	o.packages = flags.Args()
	o.match, err = regexp.Compile(*match)
	return o, err
}

// run tests the mutants of the module at root, and writes the report.
func run(ctx context.Context, root string, o options, out io.Writer) (err error) {
	if len(o.packages) == 0 && o.since == "" {
		if o.since, err = lastRelease(root); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	defer func() {
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			err = fmt.Errorf("the time limit of %v ended before the first mutant was tried; give a longer one", o.limit)
		}
	}()
	w, err := newWorkspace(ctx, root)
	if err != nil {
		return err
	}
	defer w.remove()
	all, err := w.instrument(ctx, o)
	if err != nil {
		return err
	}
	if len(all) == 0 && o.match.String() != "" {
		return fmt.Errorf("no mutant is at a FILE:LINE that matches --match %q", o.match)
	}
	r, err := newRunner(ctx, w, o)
	if err != nil {
		return err
	}
	chosen := slices.Clone(all)
	rand.New(rand.NewPCG(o.seed, 0)).Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
	if o.sample > 0 {
		chosen = chosen[:min(o.sample, len(chosen))]
	}
	fmt.Fprintf(out, "trying %d of %d mutants for at most %v, with --seed %d\n", len(chosen), len(all), o.limit, o.seed)
	if err := tryAll(ctx, r, chosen, o.workers); err != nil {
		return err
	}
	return report(out, all)
}

// tryAll sets the verdict of each mutant, until ctx ends.
func tryAll(ctx context.Context, r *runner, mutants []*mutant, workers int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	queue := make(chan *mutant, len(mutants))
	for _, m := range mutants {
		queue <- m
	}
	close(queue)
	errs := make([]error, workers)
	var wg sync.WaitGroup
	for i := range workers {
		wg.Go(func() {
			for m := range queue {
				verdict, err := r.try(ctx, m)
				if ctx.Err() != nil {
					return
				}
				if m.verdict, errs[i] = verdict, err; err != nil {
					cancel()
				}
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
