package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/datadir"
	"floe/cluster/logstore"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

const (
	// devTimeout limits the wait for the nodes of floe dev to become ready, and to stop.
	devTimeout = time.Minute
	devPoll    = 20 * time.Millisecond
)

// devNode is one node of floe dev.
type devNode struct {
	id, dir string
	// args holds the arguments that start the node, and listeners the address of each listener.
	args      []string
	listeners map[string]string

	process *os.Process
	// exited is closed when the process has ended, with the result in state.
	exited chan struct{}
	state  *os.ProcessState
}

func (n *devNode) logFile() string { return n.dir + ".log" }

func (n *devNode) command(program string) []string { return append([]string{program}, n.args...) }

// commandLine returns the node's command for a shell, with the program as the user named it.
func (n *devNode) commandLine() string {
	return shellescape.QuoteCommand(n.command(os.Args[0]))
}

// start starts the node's process, and sends n to exits when it ends.
func (n *devNode) start(program string, more []string, exits chan<- *devNode) error {
	log, err := os.OpenFile(n.logFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(program, slices.Concat(n.args, more)...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, devProcessAttr()
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // Linux signals the child when the thread that started it ends
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		if err == nil {
			n.process, n.exited = cmd.Process, make(chan struct{})
		}
		if started <- err; err != nil {
			return
		}
		_ = cmd.Wait() // the result is in ProcessState
		n.state = cmd.ProcessState
		close(n.exited)
		exits <- n
	}()
	return <-started
}

// lastLogLines returns the end of the node's log, from its error message on if it has one.
func (n *devNode) lastLogLines() string {
	b, _ := os.ReadFile(n.logFile()) // without it the caller still reports the exit code
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	lines = lines[max(0, len(lines)-10):]
	for i, line := range slices.Backward(lines) {
		if text, ok := strings.CutPrefix(line, "error: "); ok {
			return strings.Join(append([]string{text}, lines[i+1:]...), "\n")
		}
	}
	return strings.Join(lines, "\n")
}

// checkReady returns nil once the node has caught up with a leader and, if mustVote is set, has its vote.
func (n *devNode) checkReady(ctx context.Context, mustVote bool) error {
	c := client.New(client.Config{Addresses: []string{n.listeners["http"]}, Timeout: time.Second})
	defer c.Close()
	if err := c.Ready(ctx); err != nil {
		return err
	}
	status, err := c.Status(ctx)
	if denied, ok := errors.AsType[*api.Error](err); ok && denied.Kind == api.Unauthorized {
		return nil // a cluster with tokens tells no more than that it is ready
	} else if err != nil {
		return err
	}
	if mustVote && status.Role != "leader" && status.Role != "follower" {
		return fmt.Errorf("its role is %s", status.Role)
	}
	for name, at := range n.listeners {
		if strings.HasSuffix(at, ":0") {
			n.listeners[name] = firstOf(status.Listeners[name])
		}
	}
	return nil
}

// devCluster runs the processes of floe dev.
type devCluster struct {
	// dir holds the nodes' data directories and logs. If temporary is set, stop deletes it.
	dir       string
	temporary bool
	stderr    io.Writer

	program string
	nodes   []*devNode
	// spare is the node that the user may add.
	spare *devNode
	exits chan *devNode
}

// openDir creates the directory, and checks that no node uses it.
func (c *devCluster) openDir() (err error) {
	if c.temporary {
		c.dir, err = os.MkdirTemp("", "floe-dev-")
		return err
	}
	if exists(c.dir, datadir.Identity) {
		return command.Usagef("--data %s is the data directory of one node; start that with floe start, "+
			"or give floe dev another directory", c.dir)
	}
	if c.dir, err = filepath.Abs(c.dir); err != nil {
		return err
	}
	if running := c.running(); len(running) > 0 {
		return running[0]
	}
	return os.MkdirAll(c.dir, 0o700)
}

// running lists the data directories that a process uses, including those of nodes that the user started.
func (c *devCluster) running() []*logstore.LockedError {
	var all []*logstore.LockedError
	for _, dir := range devDataDirs(c.dir) {
		if !exists(dir, datadir.Lock) {
			continue
		}
		lock, err := logstore.Lock(dir)
		if held, ok := errors.AsType[*logstore.LockedError](err); ok {
			all = append(all, held)
		} else if err == nil {
			_ = lock.Release()
		}
	}
	return all
}

// start starts all nodes and waits until they are ready.
func (c *devCluster) start(ctx context.Context) (err error) {
	if c.program, err = os.Executable(); err != nil {
		return err
	}
	members := map[*devNode]bool{}
	for _, n := range c.nodes {
		if identity, err := logstore.ReadIdentity(n.dir); err == nil && identity.State == logstore.Member {
			members[n] = true
		}
	}
	var more []string
	if len(members) == 0 && len(c.nodes) > 1 {
		more = []string{"--bootstrap-expect", strconv.Itoa(len(c.nodes))}
	}
	c.exits = make(chan *devNode, len(c.nodes))
	for _, n := range c.nodes {
		if err := n.start(c.program, more, c.exits); err != nil {
			return fmt.Errorf("start node %s: %w", n.id, err)
		}
	}
	timeout := time.After(devTimeout)
	for waiting := c.nodes; len(waiting) > 0; {
		n := waiting[0]
		reason := n.checkReady(ctx, !members[n])
		if reason == nil {
			waiting = waiting[1:]
			continue
		}
		select {
		case <-time.After(devPoll):
		case n := <-c.exits:
			return fmt.Errorf("node %s did not start (%v): %s", n.id, n.state, n.lastLogLines())
		case <-timeout:
			return fmt.Errorf("node %s is not ready after %v: %v\n%s", n.id, devTimeout, reason, n.lastLogLines())
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// reportExits reports each node that ends, until ctx is done.
func (c *devCluster) reportExits(ctx context.Context) {
	for {
		select {
		case n := <-c.exits:
			console.Fprintf(c.stderr, "node %s has stopped (%v). Start it again with:\n  %s\n", n.id, n.state, n.commandLine())
		case <-ctx.Done():
			return
		}
	}
}

// stop ends all nodes of the directory, also those that the user added or restarted, and deletes temporary data.
func (c *devCluster) stop() error {
	signal := syscall.SIGTERM
	if c.temporary {
		signal = syscall.SIGKILL // there is nothing to save
	}
	deadline := time.Now().Add(devTimeout)
	signalled := map[int]bool{}
	end := func(p *os.Process) {
		if !signalled[p.Pid] {
			signalled[p.Pid] = true
			_ = p.Signal(signal)          // it may have exited
			_ = p.Signal(syscall.SIGCONT) // it may be paused
		}
	}
	started := slices.DeleteFunc(slices.Clone(c.nodes), func(n *devNode) bool { return n.process == nil })
	for _, n := range started {
		end(n.process)
	}
	for _, n := range started {
		select {
		case <-n.exited:
		case <-time.After(time.Until(deadline)):
			_ = n.process.Kill()
			<-n.exited
		}
	}
	for running := c.running(); len(started) > 0 && len(running) > 0; running = c.running() {
		if time.Now().After(deadline) {
			return fmt.Errorf("a node did not stop: %s", running[0].InUse())
		}
		for _, held := range running {
			if p, err := os.FindProcess(held.PID); err == nil && held.PID > 0 && held.PID != os.Getpid() {
				end(p)
			}
		}
		time.Sleep(devPoll)
	}
	if c.temporary {
		return os.RemoveAll(c.dir)
	}
	return nil
}

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

func firstOf(list string) string {
	first, _, _ := strings.Cut(list, " ")
	return first
}
