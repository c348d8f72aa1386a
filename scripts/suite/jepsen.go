package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

// jepsen implements scripts/jepsen: it starts a failure run, or checks an earlier one.
func jepsen(ctx context.Context, args []string) error {
	if len(args) == 2 && args[0] == "check" {
		return judge(userPath(args[1]), os.Stdout)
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
	if o.external() {
		return runOutside(ctx, o)
	}
	if o.Lab == 0 {
		return begin(o)
	}
	return runInLab(ctx, o)
}

// begin prints the schedule, builds floe, creates the lab and re-executes this program inside it.
func begin(o options) (err error) {
	if err := o.checkPossible(); err != nil && !o.Plan {
		return err
	}
	announce(o)
	if o.Plan {
		printOmissions("not possible here", o.impossible())
		return nil
	}
	printOmissions("left out", o.impossible())
	if o.Binary == "" {
		if o.Binary, err = buildFloe(); err != nil {
			return err
		}
	}
	if err := emptyReport(o); err != nil {
		return err
	}
	o.Started = time.Now().UnixNano()
	l, err := createLab(o)
	if err != nil {
		return err
	}
	argv := o.arguments(l.Number)
	if argv[0], err = os.Executable(); err == nil {
		err = l.Enter(argv)
	}
	return errors.Join(err, l.Remove()) // reached only if Enter failed
}

// buildFloe returns the path of FLOE_TEST_BINARY, or of a new build. It runs at the top of the repository.
func buildFloe() (string, error) {
	if path := os.Getenv("FLOE_TEST_BINARY"); path != "" {
		return path, nil
	}
	path := filepath.Join("out", "suite", "floe")
	cmd := exec.Command("go", "build", "-o", path, "./cmd/node")
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("build floe: %w", err)
	}
	return filepath.Abs(path)
}

func createLab(o options) (*lab.Lab, error) {
	c := lab.Config{Nodes: o.size(), NonVoters: o.nonVoters(), Binary: o.Binary, OtherBinary: o.OtherBinary,
		OtherNodes: o.Nodes, NATS: o.Workload.usesNATS(), Flags: o.NodeFlags, TLS: o.TLS,
		FarNodes: len(o.farNames()), Disks: o.needs(nemesis.Disks), Clocks: o.needs(nemesis.Clocks),
		FarBinary: userPath(o.FarBinary), Replicas: o.Workload.has(paths), NamedHost: o.Workload.has(paths)}
	hasZombie := slices.ContainsFunc(o.schedule(), func(s schedule.Step) bool { return s.Kind == schedule.Zombie })
	c.Advertise = !hasZombie && !c.Replicas && !o.Workload.operated()
	if !c.Replicas {
		c.BootstrapExpect = founders
	}
	if o.hasSpare() {
		c.Nodes++ // the spare node that joins and leaves
	}
	if o.Workload.operated() {
		c.Nodes, c.FarNodes = len(o.machines()[lab.HomeSite]), len(o.machines()[lab.FarSite])
	}
	if o.hasNeighbor() {
		c.FarNodes = 1
	}
	l, err := lab.Create(c)
	if err != nil && os.Geteuid() == 0 && !o.needs(nemesis.Root) && !c.NamedHost { // root in a container may not create namespaces
		c.Loopback = true
		return lab.Create(c)
	}
	return l, err
}

var numberedReportFile = regexp.MustCompile(`^([nw][0-9]+\.log|history-.*\.html)$`)

// isReportFile reports whether a run writes a file of that name. The directory may hold files of the user too.
func isReportFile(name string) bool {
	return numberedReportFile.MatchString(name) || slices.Contains([]string{historyFile, sentFile, gotFile, messageFile,
		backlogFile, natsFile, relayFile, programFile, pathFile, linkSentFile, linkGotFile, durableFile, steeringFile,
		latestFile, runInfoFile, logFile, "report.html", "report.json"}, name)
}

// emptyReport creates the report directory, deletes any earlier report in it and writes the run's scenario there.
func emptyReport(o options) error {
	dir := o.Report
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if isReportFile(e.Name()) {
			if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return os.WriteFile(filepath.Join(dir, scenarioCopy), []byte(o.scenarioText()), 0o644)
}

// runInLab performs the run in the lab that begin created, checks the result and removes the lab.
func runInLab(ctx context.Context, o options) (err error) {
	l, err := lab.Open(o.Lab)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, keepLogs(l, o.Report), l.Remove()) }()
	nodes, err := labNodes(l, l.Nodes[:o.size()])
	if err != nil {
		return err
	}
	r, err := newRun(o, l, nodes)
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
	if r.operator == nil {
		if err := r.saveLog(); err != nil {
			return err
		}
	}

	// The report links the logs that are beside it.
	if err := keepLogs(l, o.Report); err != nil {
		return err
	}
	if o.knownFailures {
		return expectKnownFailures(o.Report, judge(o.Report, os.Stdout))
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
