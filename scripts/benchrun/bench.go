package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// bench holds the state of one invocation of benchrun.
type bench struct {
	options
	temp string // holds all data directories; removed on exit
	// floePath is the floe binary to measure. routingTest is the test binary of package routing, for the lookup rows.
	floePath, routingTest string
	sides                 [2]system
	eventSides            [2]system // replaces sides in the Ice rows that publish events, to apply --floe-flags
	peer                  string    // name and version of the second side, for the report; may be empty
	report                *report
	log                   io.Writer // progress messages
}

// result is the outcome of all rounds of a row.
type result struct {
	row
	samples [2][]sample // one list for each side, with one sample per round
	err     error
}

func (r result) floe(m metric) float64 { return median(column(r.samples[0], m)) }
func (r result) peer(m metric) float64 { return median(column(r.samples[1], m)) }
func (r result) ratio(m metric) float64 {
	return ratio(column(r.samples[0], m), column(r.samples[1], m))
}

// measure runs and reports the selected rows. The error names the rows that failed.
func measure(ctx context.Context, o options, stdout, log io.Writer) (err error) {
	rows, err := o.selected()
	if err != nil {
		return err
	}
	b := &bench{options: o, log: log}
	if b.temp, err = os.MkdirTemp("", "floe-bench"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.temp)) }()
	s := suites[o.suite]
	if err := s.prepare(b, ctx); err != nil {
		return err
	}
	if s.run != nil {
		return s.run(b, ctx, rows, stdout)
	}
	if o.baseline != "" {
		b.sides[1], b.peer = floe(o.baseline), filepath.Base(o.baseline)
		b.sides[1].name = "baseline"
		b.eventSides[1] = b.sides[1]
	}
	b.report = newReport(b, stdout)
	err = b.runAll(ctx, rows)
	b.report.finish()
	return errors.Join(err, b.report.save(o.out))
}

// runAll runs the rows and adds them to the report. It continues after a failed row, and omits an interrupted one.
func (b *bench) runAll(ctx context.Context, rows []row) error {
	var errs []error
	for i, r := range rows {
		fmt.Fprintf(b.log, "bench: row %d of %d: %s\n", i+1, len(rows), r.name)
		got := b.runRow(ctx, r)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if got.err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r.name, got.err))
		}
		b.report.add(got)
	}
	return errors.Join(errs...)
}

// floeBinary returns the path given with --floe, or else builds floe from the source.
func (b *bench) floeBinary(ctx context.Context) (string, error) {
	if b.options.floe != "" {
		return b.options.floe, nil
	}
	path := filepath.Join(b.temp, "floe")
	return path, b.runTool(ctx, "go", "build", "-o", path, "./cmd/node")
}

// runTool runs a build command. If the command fails, the error includes its output.
func (b *bench) runTool(ctx context.Context, name string, args ...string) error {
	if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return nil
}

// runRow runs all rounds of a row, alternating between the two sides. It stops at the first error.
func (b *bench) runRow(ctx context.Context, r row) result {
	out := result{row: r}
	rounds := b.rounds
	if r.once {
		rounds = 1
	}
	sides := b.sides
	if r.table == throughputTable || r.table == latencyTable || r.table == backlogTable {
		sides = b.eventSides
	}
	for range rounds {
		for side, kind := range sides {
			if side == 1 && (r.floeOnly || kind.name == "") {
				continue
			}
			measured := *b
			if side == 1 && b.baseline != "" {
				measured.floePath = b.baseline
			}
			s, err := r.run(ctx, &measured, kind)
			if errors.Is(err, errSkipRound) {
				continue
			}
			if err != nil {
				out.err = fmt.Errorf("on %s: %w", kind.name, err)
				return out
			}
			out.samples[side] = append(out.samples[side], s)
		}
	}
	return out
}

// clientLimited reports whether the clients were the bottleneck, judging by how idle the servers were. If so, CPU time
// per event says more about the server than the rate does.
func (r result) clientLimited(side int) bool {
	busy := median(column(r.samples[side], cores))
	return !math.IsNaN(busy) && busy < 0.6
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
