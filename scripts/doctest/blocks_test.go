package doctest_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
)

// maxSkippedBlocks limits how many command blocks no test runs, so that most of the manual stays tested.
const maxSkippedBlocks = 15

// TestManualCommandBlocksSucceed runs the command blocks of README.md and of each page in docs, in order, as a reader
// would: in one shell per page, with floe on the PATH. To skip a block, put one of these markers before it:
//
//	<!-- not run: REASON -->
//	<!-- run by TestNAME -->
//
// Add "all: " before the reason, or "all" after the test's name, to skip all remaining blocks of the page.
func TestManualCommandBlocksSucceed(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	files := []string{"README.md"}
	for name := range pages(t) {
		if strings.HasPrefix(name, docs+"/") {
			files = append(files, strings.TrimPrefix(name, root+"/"))
		}
	}
	skipped := 0
	for _, name := range files {
		blocks := shellBlocks(t, read(t, filepath.Join(root, name)))
		for _, b := range blocks {
			if b.marker == "not run" {
				skipped++
			}
		}
		blocks = slices.DeleteFunc(blocks, func(b shellBlock) bool { return b.marker != "" })
		if !slices.ContainsFunc(blocks, func(b shellBlock) bool { return b.file == "" }) { // no commands are left
			continue
		}
		t.Run(filepath.Base(name), func(t *testing.T) {
			t.Parallel()
			runPage(t, name, blocks)
		})
	}
	if skipped > maxSkippedBlocks {
		t.Errorf("skipped blocks = %d, want at most %d", skipped, maxSkippedBlocks)
	}
}

// otherTools matches the tools that the examples use in addition to floe and the basic shell utilities.
var otherTools = regexp.MustCompile(`\b(?:curl|icestormadmin|icestormdb)\b`)

func runPage(t *testing.T, name string, blocks []shellBlock) {
	setup := fixtures[name]
	needs.Tool(t, "bash")
	for _, tool := range otherTools.FindAllString(fmt.Sprint(setup.first, blocks), -1) {
		needs.Tool(t, tool)
	}
	r := newPageShell(t, name)
	if setup.serve != nil {
		setup.serve(t, r)
	}
	r.runLines(setup.first)
	for _, b := range blocks {
		if b.file != "" {
			r.write(b.file, strings.Join(b.lines, "\n")+"\n")
			continue
		}
		r.runLines(setup.beforeBlock(b.lines[0]))
		r.wantError = b.wantError
		r.runLines(strings.Join(b.lines, "\n"))
	}
	r.checkBackground()
}

// shellBlock is a code block of a page. It holds either commands, or a file whose name is in its first line.
type shellBlock struct {
	lines     []string
	file      string
	marker    string // "not run" or "run by" if a marker excludes the block from the run
	wantError string // the error that the page shows for the command, if it is meant to fail
}

var (
	fence    = regexp.MustCompile("^ *```(\\w*)$")
	marker   = regexp.MustCompile(`^ *<!-- (not run|run by) *(Test\w+)?(?:: )?(all)?(?:: )?(.*?) *-->$`)
	named    = regexp.MustCompile(`^(?:#|//) (\w+\.(?:toml|conf|txt|ice))$`)
	isScript = regexp.MustCompile(`(?m)^ *\./scripts/|^scripts/`)
)

// shellBlocks returns a page's blocks in order: those fenced as sh, indented ones, and files.
func shellBlocks(t *testing.T, page string) (all []shellBlock) {
	t.Helper()
	lines, marked, markedAll, afterCommands := strings.Split(page, "\n"), "", "", false
	for i := 0; i < len(lines); i++ {
		line := lines[i]
		if m := marker.FindStringSubmatch(line); m != nil {
			checkMarker(t, m)
			if marked = m[1]; m[3] != "" {
				markedAll = marked
			}
			continue
		}
		m := fence.FindStringSubmatch(line)
		var code []string
		switch {
		case m != nil:
			for i++; i < len(lines) && !fence.MatchString(lines[i]); i++ {
				code = append(code, strings.TrimSpace(lines[i]))
			}
		case strings.HasPrefix(line, "    ") && strings.TrimSpace(line) != "":
			for ; i < len(lines) && strings.HasPrefix(lines[i], "    "); i++ {
				code = append(code, strings.TrimSpace(lines[i]))
			}
		default:
			if strings.TrimSpace(line) != "" {
				marked, afterCommands = "", false
			}
			continue
		}
		if m != nil && m[1] == "" {
			t.Errorf("line %d: the code block has no language; use sh for commands and text for output", i+1)
		}
		if f := named.FindStringSubmatch(code[0]); f != nil {
			all = append(all, shellBlock{lines: code, file: f[1]})
		} else if m == nil || m[1] == "sh" {
			all = append(all, shellBlock{lines: code, marker: cmp.Or(marked, markedAll)})
		} else if i := slices.IndexFunc(code, func(l string) bool { return strings.HasPrefix(l, "error: ") }); i >= 0 && afterCommands {
			all[len(all)-1].wantError = code[i]
		}
		afterCommands = m != nil && m[1] == "sh"
		marked = ""
	}
	return all
}

// checkMarker checks that a skip marker gives a reason or names an existing test.
func checkMarker(t *testing.T, m []string) {
	t.Helper()
	if m[1] == "not run" && m[4] == "" {
		t.Errorf("%s gives no reason", m[0])
	}
	if m[1] == "run by" && !testNames(t)[m[2]] {
		t.Errorf("%s: there is no such test", m[0])
	}
}

// pageShell runs the commands of one page in a temporary directory.
type pageShell struct {
	t          *testing.T
	dir        string
	env        []string          // the initial environment
	ips        map[string]string // maps the page's IP addresses to the loopback addresses of this run
	networks   map[string]string // maps the page's networks to those of this run, which by default are 127.0.0.0/8
	replace    []string          // pairs of text on the page and its replacement
	served     []string          // pairs of an external service's name on the page and its name in this run
	background []*backgroundCommand
	wantError  string // if not empty, the next command must fail with this error
}

// backgroundCommand is a long-running command, such as a node, that keeps running while later commands run.
type backgroundCommand struct {
	line, data, bind string
	cmd              *exec.Cmd
	outputPath       string // path of the file that receives its output
	done             chan struct{}
	stopped          bool
}

func newPageShell(t *testing.T, page string) *pageShell {
	t.Helper()
	r := &pageShell{t: t, dir: t.TempDir(), ips: map[string]string{}, replace: fixtures[page].replace}
	bin := filepath.Join(r.dir, "bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, at := range []string{filepath.Join(bin, "floe"), filepath.Join(r.dir, "floe")} {
		if err := os.Symlink(floetest.Binary(), at); err != nil {
			t.Fatal(err)
		}
	}
	home := r.localize("127.0.0.1")
	r.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "FLOE_BIND="+home, "FLOE_ADDR="+home+":7480")
	t.Cleanup(r.killAll)
	return r
}

var (
	network  = regexp.MustCompile(`\b\d+\.\d+\.\d+\.\d+/\d+`)
	address  = regexp.MustCompile(`\b(?:127|10)\.\d+\.\d+\.\d+\b`)
	absolute = regexp.MustCompile(`(^|[ =])/(etc|var)/`)
)

// localize replaces the page's addresses, paths and placeholders in text with those of this run. Commands are otherwise
// run exactly as the page shows them.
func (r *pageShell) localize(text string) string {
	text = strings.NewReplacer(r.replace...).Replace(text)
	text = r.localizeAddresses(text)
	for i := 0; i < len(r.served); i += 2 {
		text = strings.ReplaceAll(text, r.localizeAddresses(r.served[i]), r.served[i+1])
	}
	text = absolute.ReplaceAllString(text, "${1}"+r.dir+"/$2/")
	if isScript.MatchString(text) { // scripts run in the repository, and would keep their data there by default
		top, err := filepath.Abs(root)
		if err != nil {
			r.t.Fatal(err)
		}
		text = "FLOE_DATA=" + r.dir + "/floe-data " + top + "/" + text
	}
	return text
}

// localizeAddresses replaces the page's IP addresses and networks with those of this run.
func (r *pageShell) localizeAddresses(text string) string {
	text = network.ReplaceAllStringFunc(text, func(cidr string) string { return cmp.Or(r.networks[cidr], "127.0.0.0/8") })
	return address.ReplaceAllStringFunc(text, func(at string) string {
		if at == "127.0.0.0" || slices.Contains(slices.Collect(maps.Values(r.ips)), at) { // already of this run
			return at
		}
		if r.ips[at] == "" {
			r.ips[at] = floetest.NewIP(r.t)
		}
		return r.ips[at]
	})
}

// write creates a file that the page shows.
func (r *pageShell) write(name, text string) {
	r.t.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, name), []byte(r.localize(text)), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

var (
	startsNode     = regexp.MustCompile(`^(?:\w+=\S+ )*(?:\./)?floe start\b|^scripts/run\b`)
	startsDev      = regexp.MustCompile(`^(?:\./)?floe dev\b`)
	announcesReady = regexp.MustCompile(`^(?:\./)?floe (?:sub|recv|trace)\b`) // these print a line once they are ready
	longRunning    = regexp.MustCompile(`^(?:\./)?floe (?:watch|sub|recv)\b|^(?:\./)?floe trace .*--next\b|^curl -N`)
	flagsOf        = regexp.MustCompile(`--(data|bind|port-offset)[ =](\S+)`)
	stops          = regexp.MustCompile(`^stop (\S+)$`) // only in fixtures: stops the node with this --data
	kills          = regexp.MustCompile(`^kill -9 \$\(cat (\S+)/lock\)$`)
)

// runLines runs commands, one per line. It starts consecutive nodes together, because they may wait for each other.
func (r *pageShell) runLines(lines string) {
	r.t.Helper()
	var nodes []*backgroundCommand
	for line := range strings.Lines(lines) {
		line = strings.TrimSpace(line)
		if startsNode.MatchString(line) {
			nodes = append(nodes, r.node(line))
			continue
		}
		r.startAll(nodes)
		nodes = nil
		switch {
		case stops.MatchString(line):
			r.stop(func(n *backgroundCommand) bool { return n.data == stops.FindStringSubmatch(line)[1] })
		case line == "stop floe sub": // only in fixtures
			r.stop(func(n *backgroundCommand) bool { return strings.HasPrefix(n.line, "floe sub ") })
		case kills.MatchString(line):
			r.kill(line, kills.FindStringSubmatch(line)[1])
		case startsDev.MatchString(line):
			r.startDev(line)
		case longRunning.MatchString(line) && !strings.Contains(line, " --current"):
			r.start(&backgroundCommand{line: line})
		case line != "":
			r.run(line)
		}
	}
	r.startAll(nodes)
}

// startDev starts floe dev, and waits until its cluster is ready.
func (r *pageShell) startDev(line string) {
	r.t.Helper()
	r.stop(func(*backgroundCommand) bool { return true }) // it is to get the usual ports
	dev := &backgroundCommand{line: "TMPDIR=" + r.t.TempDir() + " " + line}
	r.start(dev)
	r.t.Cleanup(func() { r.stop(func(n *backgroundCommand) bool { return n == dev }) })
	floetest.Eventually(r.t, floetest.Patience, func() error {
		if output := read(r.t, dev.outputPath); !strings.Contains(output, "Ctrl-C") {
			return fmt.Errorf("%s is not ready:\n%s", line, output)
		}
		return nil
	})
}

// node parses a command line that starts a node.
func (r *pageShell) node(line string) *backgroundCommand {
	n := &backgroundCommand{line: line, data: "floe-data", bind: "127.0.0.1"}
	for _, m := range flagsOf.FindAllStringSubmatch(line, -1) {
		switch m[1] {
		case "data":
			n.data = m[2]
		case "bind":
			n.bind = m[2]
		default:
			n.bind += "+" + m[2]
		}
	}
	return n
}

// startAll starts the nodes and waits until each has settled. It first stops any running node that has the same data
// directory or address.
func (r *pageShell) startAll(nodes []*backgroundCommand) {
	r.t.Helper()
	for i, n := range nodes {
		r.stop(func(other *backgroundCommand) bool { return n.data == other.data || n.bind == other.bind })
		if i+1 < len(nodes) && (n.data == nodes[i+1].data || n.bind == nodes[i+1].bind) { // the page shows two alternative ways to start one node
			r.startAll(nodes[:i+1])
			r.startAll(nodes[i+1:])
			return
		}
	}
	for _, n := range nodes {
		r.start(n)
	}
	for _, n := range nodes {
		floetest.Eventually(r.t, timeoutFor(n.line), func() error { return r.settled(n) })
	}
}

var (
	listensAt = regexp.MustCompile(`listening for http +(\S+)`)
	tlsFlags  = regexp.MustCompile(`--tls-\w+[ =]\S+`)
	isIdle    = regexp.MustCompile(`(?m)^node .*\((?:left|removed)\)$`)
	isMember  = regexp.MustCompile(`(?m)^leader +\S+ in term \d+$`)
	isJoining = regexp.MustCompile(`(?m)^node .*\(joining\)$`)
	hasNoVote = regexp.MustCompile(`(?m)^node .*\(non-voter\)$`)
)

// settled returns nil if the node has left or been removed, or if it knows a leader and has its final role as a voter
// or non-voter.
func (r *pageShell) settled(n *backgroundCommand) error {
	select {
	case <-n.done:
		r.t.Fatalf("%s: exited with %v\n%s", n.line, n.cmd.ProcessState, read(r.t, n.outputPath))
	default:
	}
	m := listensAt.FindStringSubmatch(read(r.t, n.outputPath))
	if m == nil {
		return fmt.Errorf("%s: not listening yet:\n%s", n.line, read(r.t, n.outputPath))
	}
	command := "floe status --addr " + m[1] + " " + strings.Join(tlsFlags.FindAllString(n.line, -1), " ")
	out, err := r.bash(command).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && strings.Contains(string(exit.Stderr), "provide a token") {
		return r.bash(strings.Replace(command, "status", "ready", 1)).Run() // a token from its directory has taken effect
	}
	votes := isMember.Match(out) && !isJoining.Match(out) && (!hasNoVote.Match(out) || strings.Contains(n.line, "--non-voter"))
	if err != nil || !votes && !isIdle.Match(out) {
		return fmt.Errorf("%s: %v\n%s\n%s", command, err, out, read(r.t, n.outputPath))
	}
	return nil
}

// bash returns a command that runs line with the variables that earlier lines have set. The file of variables is
// replaced atomically, because a command that was just started in the background may be reading it.
func (r *pageShell) bash(line string) *exec.Cmd {
	cmd := exec.CommandContext(r.t.Context(), "bash", "-c", "set -a; ! test -e .set || . ./.set\n"+line+"\nended=$?; export -p >.new; mv .new .set; exit $ended")
	cmd.Dir, cmd.Env, cmd.WaitDelay = r.dir, r.env, floetest.Patience
	cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{}, syscall.SIGKILL)
	return cmd
}

// timeoutFor returns how long a command may take. A script may have to compile floe first.
func timeoutFor(line string) time.Duration {
	if isScript.MatchString(line) {
		return 8 * time.Minute
	}
	return floetest.Patience
}

// run runs a command to completion. It must succeed, unless r.wantError is set.
func (r *pageShell) run(line string) {
	r.t.Helper()
	text, err := r.try(line)
	if wantError := r.wantError; wantError != "" {
		r.wantError = ""
		if err == nil || !strings.Contains(text, wantError) {
			r.t.Errorf("%s\nwant a failure with %q; output:\n%s", line, wantError, text)
		}
		return
	}
	if err != nil {
		r.t.Fatalf("%s\nrun as %s\n%v\n%s\n%s", line, r.localize(line), err, text, r.logs())
	}
}

// try runs a command to completion, and returns its output.
func (r *pageShell) try(line string) (string, error) {
	r.t.Helper()
	if closesPipe.MatchString(r.localize(line)) {
		r.t.Fatalf("%s: %s", line, closesPipeAdvice)
	}
	cmd := r.bash("set -o pipefail\n" + r.localize(line))
	timeout := time.AfterFunc(timeoutFor(line), func() { _ = cmd.Process.Kill() })
	defer timeout.Stop()
	outputPath := filepath.Join(r.dir, ".output") // not a pipe, which a background process would keep open
	out, err := os.Create(outputPath)
	if err != nil {
		r.t.Fatal(err)
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	err = cmd.Run()
	return read(r.t, outputPath), err
}

// start starts a long-running command in the background, as a reader would in another terminal.
func (r *pageShell) start(n *backgroundCommand) {
	r.t.Helper()
	n.outputPath, n.done = filepath.Join(r.dir, fmt.Sprintf(".output%d", len(r.background))), make(chan struct{})
	out, err := os.Create(n.outputPath)
	if err != nil {
		r.t.Fatal(err)
	}
	defer out.Close()
	// With exec, signals reach the command instead of bash.
	line := regexp.MustCompile(`^((?:\w+=\S+ )*)`).ReplaceAllString(r.localize(n.line), "${1}exec ")
	n.cmd = exec.Command("bash", "-c", "set -a; ! test -e .set || . ./.set\n"+line)
	n.cmd.Dir, n.cmd.Env, n.cmd.Stdout, n.cmd.Stderr = r.dir, r.env, out, out
	n.cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{}, syscall.SIGKILL)
	if err := n.cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	go func() {
		defer close(n.done)
		_ = n.cmd.Wait() // the exit status is read from cmd.ProcessState
	}()
	r.background = append(r.background, n)
	if announcesReady.MatchString(n.line) {
		floetest.Eventually(r.t, floetest.Patience, func() error {
			if read(r.t, n.outputPath) == "" {
				return fmt.Errorf("%s has printed nothing", n.line)
			}
			return nil
		})
	}
}

// stop sends SIGTERM to the matching background commands, and checks that they exit successfully.
func (r *pageShell) stop(which func(*backgroundCommand) bool) {
	r.t.Helper()
	for _, n := range r.background {
		if n.stopped || !which(n) {
			continue
		}
		n.stopped = true
		_ = n.cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
		select {
		case <-n.done:
		case <-time.After(floetest.Patience):
			r.t.Fatalf("%s: still running after SIGTERM\n%s", n.line, read(r.t, n.outputPath))
		}
		if !n.cmd.ProcessState.Success() {
			r.t.Errorf("%s: exited with %v\n%s", n.line, n.cmd.ProcessState, read(r.t, n.outputPath))
		}
	}
}

// kill runs line, which must kill the running node whose data directory is data.
func (r *pageShell) kill(line, data string) {
	r.t.Helper()
	for _, n := range r.background {
		if n.data != data || n.stopped {
			continue
		}
		n.stopped = true
		r.run(line)
		select {
		case <-n.done:
		case <-time.After(floetest.Patience):
			r.t.Fatalf("%s: the node is still running", line)
		}
		return
	}
	r.t.Fatalf("%s: no running node has that data directory", line)
}

// awaitExit waits until the node whose data directory is data has exited by itself.
func (r *pageShell) awaitExit(data string) {
	r.t.Helper()
	for _, n := range r.background {
		if n.data != data {
			continue
		}
		select {
		case <-n.done:
		case <-time.After(floetest.Patience):
			r.t.Fatalf("%s: still running\n%s", n.line, read(r.t, n.outputPath))
		}
	}
}

// checkBackground checks that every background command is still running or has exited successfully.
func (r *pageShell) checkBackground() {
	r.t.Helper()
	for _, n := range r.background {
		select {
		case <-n.done:
			if !n.stopped && !n.cmd.ProcessState.Success() { // stop has already checked the commands that it stopped
				r.t.Errorf("%s: exited with %v\n%s", n.line, n.cmd.ProcessState, read(r.t, n.outputPath))
			}
		default:
		}
	}
}

// killAll kills the background commands and waits for them to exit.
func (r *pageShell) killAll() {
	for _, n := range r.background {
		_ = n.cmd.Process.Kill()
		<-n.done
	}
}

// logs returns the latest output of each background command.
func (r *pageShell) logs() string {
	var all strings.Builder
	for _, n := range r.background {
		text := read(r.t, n.outputPath)
		fmt.Fprintf(&all, "--- %s\n%s\n", n.line, text[max(0, len(text)-1500):])
	}
	return all.String()
}
