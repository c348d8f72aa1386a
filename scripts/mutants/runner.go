package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// memoryLimit bounds the heap of a test process, and each of its temporary file systems.
	memoryLimit = 3 << 30
	// longestTest bounds a test without a mutant.
	longestTest = 2 * time.Minute
)

var testName = regexp.MustCompile(`(?m)^(Test|Fuzz|Example)\S*$`)

// test is a top-level test that passes without a mutant.
type test struct {
	name    string
	took    time.Duration
	reaches map[int]bool // by the id of the mutant
}

// runner runs tests against mutants.
type runner struct {
	*workspace
	short    bool
	patience time.Duration
	// others holds the packages whose tests run after those of a mutant's own.
	others []string
	// surveys holds the result of survey for each package, as a function that computes it once.
	surveys sync.Map
}

func newRunner(ctx context.Context, w *workspace, o options) (*runner, error) {
	others, err := w.list(ctx, o.tests)
	return &runner{workspace: w, short: o.short, patience: o.patience, others: others}, err
}

// try runs the tests that reach m, quickest first, until one fails.
func (r *runner) try(ctx context.Context, m *mutant) (verdict, error) {
	result, own := unreached, filepath.Dir(m.file)
	for i, dir := range append([]string{own}, r.others...) {
		if i > 0 && dir == own {
			continue
		}
		once, _ := r.surveys.LoadOrStore(dir, sync.OnceValues(func() ([]test, error) { return r.survey(ctx, dir) }))
		tests, err := once.(func() ([]test, error))()
		if err != nil {
			return untried, err
		}
		tests = slices.DeleteFunc(slices.Clone(tests), func(t test) bool { return !t.reaches[m.id] })
		for size := 2; len(tests) > 0; size *= 2 { // batches save process starts
			batch := tests[:min(size, len(tests))]
			tests = tests[len(batch):]
			if result, err = r.runTests(ctx, dir, batch, "--setenv", "MUTANT", strconv.Itoa(m.id)); result != survived {
				return result, err
			}
		}
	}
	return result, nil
}

func (r *runner) binary(dir string) string { return filepath.Join(r.dir, "bin", dir, "mutants.test") }

// survey builds the tests of a package and runs each without a mutant. It returns those that pass, quickest first.
func (r *runner) survey(ctx context.Context, dir string) ([]test, error) {
	if _, err := output(ctx, r.tree, "go", "test", "-c", "-vet=off", "-ldflags=-s", "-overlay", r.overlay(), "-o", r.binary(dir), "./"+dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(r.binary(dir)); errors.Is(err, os.ErrNotExist) {
		return nil, nil // the package has no tests
	}
	names, err := output(ctx, "", "bwrap", r.sandbox(dir, nil, "-test.list=.")...)
	if err != nil {
		return nil, fmt.Errorf("list the tests of %s: %w", dir, err)
	}
	var tests []test
	log := r.binary(dir) + ".log"
	for _, name := range testName.FindAllString(names, -1) {
		if err := os.WriteFile(log, nil, 0o600); err != nil {
			return nil, err
		}
		began := time.Now()
		result, err := r.runTests(ctx, dir, []test{{name: name, took: longestTest / 5}}, "--bind", log, log, "--setenv", "MUTANT_LOG", log)
		ids, readErr := os.ReadFile(log)
		if err := errors.Join(ctx.Err(), err, readErr); err != nil {
			return nil, err
		}
		if result != survived {
			fmt.Fprintf(os.Stderr, "not used: %s %s fails in the sandbox without a mutant\n", dir, name)
			continue
		}
		t := test{name: name, took: time.Since(began), reaches: map[int]bool{}}
		for text := range strings.FieldsSeq(string(ids)) {
			id, _ := strconv.Atoi(text) // no mutant has the id 0
			t.reaches[id] = true
		}
		tests = append(tests, t)
	}
	slices.SortFunc(tests, func(a, b test) int { return cmp.Compare(a.took, b.took) })
	return tests, nil
}

// runTests runs tests of one package in one process, with further options of bwrap.
func (r *runner) runTests(ctx context.Context, dir string, tests []test, options ...string) (verdict, error) {
	var names []string
	limit := r.patience
	for _, t := range tests {
		names, limit = append(names, t.name), limit+5*t.took
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	args := r.sandbox(dir, options, "-test.failfast", fmt.Sprint("-test.short=", r.short), "-test.run=^("+strings.Join(names, "|")+")$")
	err := exec.CommandContext(ctx, "bwrap", args...).Run()
	switch _, failed := errors.AsType[*exec.ExitError](err); {
	case err == nil:
		return survived, nil
	case ctx.Err() != nil:
		return timedOut, nil
	case failed:
		return caught, nil
	}
	return untried, err
}

// sandbox returns the arguments of bwrap that run the test binary of a package. A mutant may delete the wrong file,
// dial the wrong address or allocate without end, so it gets read-only files, its own loopback and a memory limit.
func (r *runner) sandbox(dir string, options []string, args ...string) []string {
	limit := strconv.Itoa(memoryLimit)
	return slices.Concat([]string{
		"--unshare-all", "--cap-drop", "ALL", "--die-with-parent",
		"--ro-bind", "/", "/", "--dev", "/dev", "--proc", "/proc", "--tmpfs", "/run",
		"--size", limit, "--tmpfs", "/tmp", "--size", limit, "--tmpfs", "/dev/shm", "--setenv", "TMPDIR", "/tmp",
		"--ro-bind", r.dir, r.dir, "--chdir", filepath.Join(r.tree, dir),
		// A separate floe process would contain no mutant, so tests that need one fail at once and are not used.
		"--setenv", "FLOE_TEST_BINARY", "/nonexistent",
		"--setenv", "RAPID_SEED", "1", "--setenv", "RAPID_SHRINKTIME", "1ms",
	}, options, []string{"prlimit", "--data=" + limit, "--core=0", r.binary(dir)}, args)
}
