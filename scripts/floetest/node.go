package floetest

import (
	"cmp"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/transport/http/client"
)

// Node is one floe node: a data directory, an IP address and, while it runs, a process.
type Node struct {
	ID, IP, Dir string
	// Flags are passed at every start, after --data, --bind and --id.
	Flags []string
	// Env is added to the environment of every start.
	Env []string
	// Program is the binary that the next start runs. If it is empty, the binary under test is used.
	Program string
	// User is the user that the process runs as. If it is nil, that is the user of the test.
	User *syscall.Credential
	// TokenFile, if set, holds the token for the commands and API requests of the test.
	TokenFile string

	t           testing.TB
	p           *process
	earlierLogs []string // output of earlier processes
	begun       time.Time
}

// NewNode creates a node with a unique IP address and a new data directory, without starting it.
func NewNode(t testing.TB, id string, flags ...string) *Node {
	t.Helper()
	n := &Node{ID: id, IP: NewIP(t), Dir: filepath.Join(t.TempDir(), id), Flags: flags, t: t}
	t.Cleanup(n.cleanup)
	return n
}

// StartNode starts a node and waits until it is ready. Without --join, the node bootstraps a cluster of its own.
func StartNode(t testing.TB, id string, flags ...string) *Node {
	t.Helper()
	n := NewNode(t, id, flags...)
	n.Start()
	n.WaitReady()
	return n
}

// Peer returns the address of the peer listener (TCP and UDP).
func (n *Node) Peer() string { return net.JoinHostPort(n.IP, PeerPort) }

// Ice returns the address of the Ice listener (TCP and UDP).
func (n *Node) Ice() string { return net.JoinHostPort(n.IP, IcePort) }

// HTTP returns the address of the HTTP listener.
func (n *Node) HTTP() string { return net.JoinHostPort(n.IP, HTTPPort) }

// args returns the command line for "floe start".
func (n *Node) args(more []string) []string {
	args := []string{"start", "--data", n.Dir, "--bind", n.IP}
	if n.ID != "" {
		args = append(args, "--id", n.ID)
	}
	return append(append(args, n.Flags...), more...)
}

// Start starts the node and returns at once. The flags in more apply to this start only.
func (n *Node) Start(more ...string) {
	n.t.Helper()
	if n.Running() {
		n.t.Fatalf("node %s is already running", n.ID)
	}
	n.keepLog()
	p, err := spawn(cmp.Or(n.Program, binary), n.args(more), n.Env, n.User)
	if err != nil {
		n.t.Fatalf("node %s: %v", n.ID, err)
	}
	n.p, n.begun = p, time.Now()
}

// StartRefused starts a node that is expected to exit on its own, and returns its output and exit code.
func (n *Node) StartRefused(more ...string) Output {
	n.t.Helper()
	n.Start(more...)
	return n.AwaitEnd()
}

// AwaitEnd waits until the process exits on its own. Stderr in the result holds both output streams.
func (n *Node) AwaitEnd() Output {
	n.t.Helper()
	if !n.p.await(Patience) {
		n.t.Fatalf("node %s did not exit within %v; output:\n%s", n.ID, Patience, n.Log())
	}
	text, _ := n.p.out.next()
	return Output{Args: n.p.cmd.Args[1:], Stderr: text, Exit: n.p.cmd.ProcessState.ExitCode(), Took: time.Since(n.begun)}
}

// Running reports whether the node's process is running.
func (n *Node) Running() bool { return n.p != nil && !n.p.ended() }

// Kill sends SIGKILL and waits for the process to exit.
func (n *Node) Kill() {
	if n.p == nil {
		return
	}
	n.p.signal(syscall.SIGKILL)
	<-n.p.done
}

// Stop sends SIGTERM, and fails the test unless the process exits with code 0 within [Patience].
func (n *Node) Stop() {
	n.t.Helper()
	n.p.signal(syscall.SIGTERM)
	if o := n.AwaitEnd(); o.Exit != 0 {
		n.t.Errorf("node %s stopped with %v", n.ID, o)
	}
}

// Signal sends a signal, such as SIGSTOP, to the process.
func (n *Node) Signal(s syscall.Signal) { n.p.signal(s) }

// Move assigns a new IP address, which takes effect at the next start.
func (n *Node) Move() {
	n.t.Helper()
	n.IP = NewIP(n.t)
}

// Floe runs a floe command with --addr set to this node.
func (n *Node) Floe(args ...string) Output {
	n.t.Helper()
	return Floe(n.t, n.withAddr(args)...)
}

// withAddr inserts --addr right after the command name, so that it precedes any "--".
func (n *Node) withAddr(args []string) []string {
	if n.TokenFile != "" {
		args = slices.Concat(args[:1], []string{"--token-file", n.TokenFile}, args[1:])
	}
	return append([]string{args[0], "--addr", n.HTTP()}, args[1:]...)
}

// Must is like [Node.Floe], but returns stdout and fails the test unless the exit code is 0. It raises the default
// --timeout to allow for slow machines.
func (n *Node) Must(args ...string) string {
	n.t.Helper()
	if !slices.Contains(args, "--timeout") {
		args = append([]string{args[0], "--timeout", "60s"}, args[1:]...)
	}
	o := n.Floe(args...)
	if o.Exit != 0 {
		n.t.Fatalf("%v\nnode %s printed:\n%s", o, n.ID, n.Tail())
	}
	return o.Stdout
}

// Client returns a client for the node's HTTP API, which is closed when the test ends.
func (n *Node) Client(timeout time.Duration) *client.Client {
	c := n.newClient(timeout)
	n.t.Cleanup(c.Close)
	return c
}

func (n *Node) newClient(timeout time.Duration) *client.Client {
	token, _ := os.ReadFile(n.TokenFile) // no file, no token
	return client.New(client.Config{Addresses: []string{n.HTTP()}, Timeout: timeout, Token: strings.TrimSpace(string(token))})
}

// RSS is the process's resident memory in bytes.
func (n *Node) RSS() int64 {
	n.t.Helper()
	return n.memory("VmRSS")
}

// AnonRSS is like RSS, but without the pages of files, such as the binary, which the kernel can drop.
func (n *Node) AnonRSS() int64 {
	n.t.Helper()
	return n.memory("RssAnon")
}

// PeakRSS is the highest resident memory the process had, in bytes.
func (n *Node) PeakRSS() int64 {
	n.t.Helper()
	return n.memory("VmHWM")
}

func (n *Node) memory(field string) int64 {
	n.t.Helper()
	size, err := n.p.memory(field)
	if err != nil {
		n.t.Fatalf("node %s: memory: %v; output:\n%s", n.ID, err, n.Tail())
	}
	return size
}

// PID is the process's id.
func (n *Node) PID() int { return n.p.cmd.Process.Pid }

// Log returns the output of the current or most recent process.
func (n *Node) Log() string {
	if n.p == nil {
		return ""
	}
	text, _ := n.p.out.next()
	return text
}

// Tail returns the end of the log, for failure messages.
func (n *Node) Tail() string {
	text := n.Log()
	if over := len(text) - 3000; over > 0 {
		return "...\n" + text[over:]
	}
	return text
}

// WaitLog waits until the current process has printed text.
func (n *Node) WaitLog(text string) {
	n.t.Helper()
	late := time.NewTimer(Patience)
	defer late.Stop()
	for {
		ended := n.p.ended()
		output, more := n.p.out.next()
		if strings.Contains(output, text) {
			return
		}
		if ended {
			n.t.Fatalf("node %s exited without logging %q:\n%s", n.ID, text, n.Tail())
		}
		select {
		case <-more:
		case <-n.p.done:
		case <-late.C:
			n.t.Fatalf("node %s did not log %q within %v:\n%s", n.ID, text, Patience, n.Tail())
		}
	}
}

func (n *Node) keepLog() {
	if text := n.Log(); text != "" {
		n.earlierLogs = append(n.earlierLogs, text)
	}
}

// cleanup kills the process, and prints the end of its log if the test failed.
func (n *Node) cleanup() {
	if n.p != nil {
		n.p.signal(syscall.SIGCONT)
	}
	n.Kill()
	CheckDataDir(n.t, n.Dir)
	if n.t.Failed() && n.p != nil {
		n.t.Logf("node %s, start %d, printed:\n%s", n.ID, len(n.earlierLogs)+1, n.Tail())
	}
}
