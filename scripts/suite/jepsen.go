package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
)

// jepsen implements scripts/jepsen: it starts a failure run, or checks an earlier one.
func jepsen(ctx context.Context, args []string) error {
	if len(args) == 2 && args[0] == "check" {
		return judge(args[1], os.Stdout)
	}
	if len(args) == 2 && args[0] == "planted" && args[1] == "--list" {
		fmt.Print(listPlanted())
		return nil
	}
	if len(args) == 3 && args[0] == "overlay" {
		file, err := writeOverlay(args[1], args[2])
		fmt.Println(file)
		return err
	}
	if len(args) > 0 && args[0] == "planted" {
		return plantedRun(args[1:])
	}
	if len(args) == 0 || args[0] != "run" {
		return usage(jepsenUsage, "run, planted or check DIR is missing")
	}
	o, err := parseOptions(args[1:])
	if err != nil {
		return err
	}
	if o.Lab == 0 {
		return begin(o)
	}
	return runInLab(ctx, o)
}

// begin prints the schedule, creates the lab and re-executes this program inside it.
func begin(o options) error {
	if o.Binary == "" {
		return errors.New("--binary is missing: use scripts/jepsen")
	}
	announce(o)
	if o.Plan {
		return nil
	}
	if err := emptyReport(o.Report); err != nil {
		return err
	}
	disks := slices.ContainsFunc(o.Nemesis, schedule.Kind.NeedsDisk)
	nodes := o.size()
	if o.Workload.has("members") {
		nodes++ // the spare node that joins and leaves
	}
	l, err := lab.Create(lab.Config{Nodes: nodes, NonVoters: o.nonVoters(), Binary: o.Binary,
		OtherBinary: o.OtherBinary, OtherNodes: o.Nodes, NATS: o.Workload.has("nats"),
		Disks: disks, Clocks: slices.ContainsFunc(o.Nemesis, schedule.Kind.NeedsClock)})
	if err != nil {
		return err
	}
	if !l.Namespaces {
		fmt.Println("without root, the nodes listen on loopback and only these faults are injected: " +
			schedule.List(schedule.Possible(o.Nemesis)))
	}
	argv := o.arguments(l.Number)
	if argv[0], err = os.Executable(); err == nil {
		err = l.Enter(argv)
	}
	return errors.Join(err, l.Remove()) // reached only if Enter failed
}

// announce prints the seed and the schedule.
func announce(o options) {
	fmt.Printf("seed %d\nrepeat with: %s\n", o.Seed, o.command())
	if o.injects(schedule.Bootstrap) {
		fmt.Println("first: a voter is killed while the cluster forms, and the leader after the first change")
	}
	steps := o.schedule()
	fmt.Printf("schedule, from when the cluster is up: %d faults in %s\n", len(steps), o.faultTime())
	for _, s := range steps {
		fmt.Println("  " + s.String())
	}
	if s, ok := o.lasting(); ok {
		fmt.Println("then, until the final heal:", s.What())
	}
}

// emptyReport creates the report directory and deletes any earlier report in it.
func emptyReport(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, pattern := range []string{"*.jsonl", "report.*", "run.json", "committed.json", "n*.log", "history-*.html"} {
		old, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return err
		}
		for _, path := range old {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
	}
	return nil
}

// runInLab performs the run in the lab that begin created, checks the result and removes the lab.
func runInLab(ctx context.Context, o options) (err error) {
	l, err := lab.Open(o.Lab)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, keepLogs(l, o.Report), l.Remove()) }()
	r, err := newRun(o, l)
	if err != nil {
		return err
	}
	err = r.execute(ctx)
	if err := errors.Join(err, r.close()); err != nil {
		return err
	}
	for _, n := range l.Nodes {
		if err := n.Kill(); err != nil {
			return err
		}
	}
	if err := r.saveLog(); err != nil {
		return err
	}
	return caught(judge(o.Report, os.Stdout))
}

// keepLogs copies the nodes' log output to dir.
func keepLogs(l *lab.Lab, dir string) error {
	var errs []error
	for _, n := range l.Nodes {
		b, err := os.ReadFile(n.Log())
		if errors.Is(err, os.ErrNotExist) {
			continue // the node was never started
		}
		errs = append(errs, err, os.WriteFile(filepath.Join(dir, n.Name+".log"), b, 0o644))
	}
	return errors.Join(errs...)
}

// output runs a program and returns its first line of output, or "unknown" if it fails or prints nothing.
func output(name string, args ...string) string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	b, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	line, _, _ := strings.Cut(strings.TrimSpace(string(b)), "\n")
	if err != nil || line == "" {
		return "unknown"
	}
	return line
}
