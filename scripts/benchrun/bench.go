package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// bench holds the state of one suite while it runs.
type bench struct {
	options
	temp       string // holds all data directories; removed on exit
	floePath   string // the floe binary to measure
	sides      [2]system
	eventSides [2]system // replaces sides in the Ice rows that publish events, to apply --floe-flags
	peer       string    // name and version of the second side, for the report; may be empty
	references string    // servers that have rows of their own, with their versions
	saved      *results  // what --out holds for this suite
	log        io.Writer // progress messages
}

// measure runs and reports the selected rows of one or more suites. It builds everything first, so that no compiler
// disturbs a measurement and a missing tool shows at once. The error names the rows that failed.
func measure(ctx context.Context, plan []options, stdout, log io.Writer) (err error) {
	temp, err := os.MkdirTemp("", "floe-bench")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	base := bench{options: plan[0], temp: temp, log: log}
	if base.floePath, err = base.floeBinary(ctx); err != nil {
		return err
	}
	if base.floePath, err = copyBinary(base.floePath, filepath.Join(temp, "measured")); err != nil {
		return err
	}
	from, err := base.origin(ctx)
	if err != nil {
		return err
	}
	var saved map[string]*results
	if base.out != "" {
		var earlier origin
		if saved, earlier, err = loadResults(base.out); err == nil && len(saved) > 0 {
			err, from.Commit = earlier.check(from), earlier.Commit
		}
		if err = cmp.Or(err, os.MkdirAll(base.out, 0o777)); err != nil {
			return fmt.Errorf("--out %s: %w", base.out, err)
		}
	}
	var benches []*bench
	for _, o := range plan {
		b := base
		b.options = o
		if err := b.prepare(ctx); err != nil {
			return fmt.Errorf("%s: %w", o.suite, err)
		}
		b.saved = cmp.Or(saved[o.suite], &results{origin: from, Date: time.Now().Format(time.DateOnly)})
		b.saved.Peer, b.saved.Sides = b.peer, [2]string{b.sides[0].name, b.sides[1].name}
		b.saved.References = b.references
		benches = append(benches, &b)
	}
	var errs []error
	for _, b := range benches {
		if ctx.Err() == nil {
			errs = append(errs, b.runAll(ctx, b.selected(), stdout))
		}
	}
	return errors.Join(errs...)
}

func (b *bench) prepare(ctx context.Context) error {
	if err := suites[b.suite].prepare(b, ctx); err != nil {
		return err
	}
	if b.baseline != "" {
		copied, err := copyBinary(b.baseline, filepath.Join(b.temp, "baseline"))
		if err != nil {
			return err
		}
		b.baseline = copied
		b.sides[1], b.peer = floe(b.baseline), filepath.Base(b.baseline)
		b.sides[1].name = "baseline"
		b.eventSides[1] = b.sides[1]
	}
	return nil
}

// runAll runs the rows, and prints and saves each as it ends. It continues after a failed row, and omits an interrupted
// one.
func (b *bench) runAll(ctx context.Context, rows []row, stdout io.Writer) error {
	report := newReport(b, stdout)
	defer report.finish()
	var errs []error
	for i, r := range rows {
		got := b.saved.find(r)
		if b.resume && len(got.samples[0]) >= b.roundsOf(r) {
			report.add(got)
			continue
		}
		begin := time.Now()
		fmt.Fprintf(b.log, "bench: %s %s row %d of %d: %s\n", begin.Format(time.TimeOnly), b.suite, i+1, len(rows), r.name)
		if got = b.runRow(ctx, r); ctx.Err() != nil {
			return ctx.Err()
		}
		if got.err != nil {
			fmt.Fprintf(b.log, "bench: failed %v\n", got.err)
			errs = append(errs, fmt.Errorf("%s: %s: %w", b.suite, r.name, got.err))
		}
		report.add(got)
		if b.out != "" {
			b.saved.put(got, time.Since(begin))
			errs = append(errs, b.saved.save(resultsPath(b.out, b.suite)))
		}
	}
	return errors.Join(errs...)
}

// floeBinary returns the absolute path of the binary given with --floe, or else builds floe from the source, once. The
// same source gives the same binary, whatever the commit and the directory.
func (b *bench) floeBinary(ctx context.Context) (string, error) {
	if given := cmp.Or(b.floePath, b.options.floe); given != "" {
		path, err := exec.LookPath(given)
		if err != nil {
			return "", err
		}
		return filepath.Abs(path)
	}
	path := filepath.Join(b.temp, "floe")
	return path, b.runTool(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-o", path, "./cmd/node")
}

// copyBinary copies a program into dir, and returns the copy's path. How a file was written decides how much of it the
// kernel maps, which changes the resident memory by up to 3 MB. So both sides run from copies that were made alike.
func copyBinary(program, dir string) (string, error) {
	path, err := exec.LookPath(program)
	if err != nil {
		return "", err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}

	if err := os.MkdirAll(dir, 0o777); err != nil {
		return "", err
	}
	copied := filepath.Join(dir, filepath.Base(path))
	return copied, os.WriteFile(copied, data, 0o777)
}

// runTool runs a build command. If the command fails, the error includes its output.
func (b *bench) runTool(ctx context.Context, name string, args ...string) error {
	if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return nil
}

func (b *bench) roundsOf(r row) int {
	if r.slow {
		return min(b.rounds, slowRounds)
	}
	return b.rounds
}

// compares reports whether the second side can run a row. A baseline can run every row that is not unpaired.
func (b *bench) compares(r row) bool {
	if r.unpaired {
		return false
	}
	return !r.floeOnly || b.baseline != ""
}

// runRow runs all rounds of a row, alternating between the two sides. It stops at the first error.
func (b *bench) runRow(ctx context.Context, r row) result {
	out := result{row: r}
	sides := b.sides
	if slices.Contains(eventTables, r.table) {
		sides = b.eventSides
	}
	for range b.roundsOf(r) {
		for side, kind := range sides {
			if side == 1 && (!b.compares(r) || kind.name == "" || out.gaveUp(side, outageSeconds)) {
				continue
			}
			measured := *b
			if side == 1 && b.baseline != "" {
				measured.floePath = b.baseline
			}
			s, err := r.run(ctx, &measured, kind)
			if err != nil {
				out.err = fmt.Errorf("on %s: %w", kind.name, err)
				return out
			}
			maps.DeleteFunc(s, func(_ metric, v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) }) // not in JSON
			out.samples[side] = append(out.samples[side], s)
		}
	}
	return out
}

// withTimeout calls f with a context that expires after limit.
func withTimeout(ctx context.Context, limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return f(ctx)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1e3 }

func secondsToDuration(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second))
}
