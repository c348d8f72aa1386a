package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"floe/scripts/floetest/linux"
	"floe/scripts/suite/history"
)

// Ports of every node: floe's defaults.
const (
	PeerPort = 7400
	IcePort  = 10000
	HTTPPort = 7480
	RMRPort  = 4560
	RTGPort  = 4561
	NATSPort = 4222
)

// Node is one node of a lab. It is safe for concurrent use within a process.
type Node struct {
	Name   string `json:"name"`
	Number int    `json:"node"`
	// Host is the node's IP address.
	Host    string  `json:"host"`
	Process process `json:"process"`
	// Offset is the difference between the node's wall clock and the machine's.
	Offset time.Duration `json:"clock_ns,omitempty"`
	// Drift is the rate error of the node's wall clock.
	Drift Drift `json:"drift,omitzero"`
	// Far is set for a node of the second cluster.
	Far bool `json:"far,omitempty"`
	// Empty is set while the node runs without its data; see SetEmpty.
	Empty bool `json:"empty,omitempty"`
	// NonVoter makes the node join without a vote.
	NonVoter bool `json:"non_voter,omitempty"`
	// Replaced is set once the node has lost its data, so that it must join the others.
	Replaced bool `json:"replaced,omitempty"`
	// Rejoin is set while the node must replace its own former incarnation.
	Rejoin bool `json:"rejoin,omitempty"`
	// Damaged is set if one of the node's files was corrupted and its data has not been wiped since.
	Damaged bool `json:"damaged,omitempty"`
	// OtherRelease makes the node run the lab's OtherBinary.
	OtherRelease bool `json:"other_release,omitempty"`
	// Moves counts the changes of the node's peer address.
	Moves int `json:"moves,omitempty"`
	// DiskFault is the fault that the Tracer process injects into the node's system calls.
	DiskFault DiskFault `json:"trouble,omitempty"`
	// Failed is set if the node may have seen a disk error since the last ClearDiskFault.
	Failed bool    `json:"failed,omitempty"`
	Tracer process `json:"tracer"`

	lab  *Lab
	mu   sync.Mutex
	next startup
	// exitCode receives the exit code of the process that was started last.
	exitCode chan int
	// signalled is set once the lab has told the latest process to exit. reaped is closed when its exit has been
	// reported.
	signalled atomic.Bool
	reaped    chan struct{}
	// successor is the second process with this node's id, between StartSuccessor and AdoptSuccessor.
	successor *Node
	// suffix distinguishes a successor's data directory and log from its predecessor's.
	suffix string
	// volume has the checksum of each file of the data that StartBeforeVolume has taken away.
	volume checksums
	// idle is set while the machine is not in service.
	idle atomic.Bool
}

func (l *Lab) newNode(number int) *Node {
	return &Node{Name: fmt.Sprintf("n%d", number), Number: number, Host: l.host(number), lab: l}
}

func (l *Lab) host(number int) string { return fmt.Sprintf("%s.%d.%d", l.prefix(), l.Number, number) }

// HTTP returns the host:port of the HTTP listener.
func (n *Node) HTTP() string { return fmt.Sprintf("%s:%d", n.Host, HTTPPort) }

// RMR is the address of the listener that forwards messages.
func (n *Node) RMR() string { return fmt.Sprintf("%s:%d", n.Host, RMRPort) }

// RTG is the address of the route manager's listener.
func (n *Node) RTG() string { return fmt.Sprintf("%s:%d", n.Host, RTGPort) }

// NATS is the address of the NATS listener, if the lab has them.
func (n *Node) NATS() string { return fmt.Sprintf("%s:%d", n.Host, NATSPort) }

// Ice is the address of the Ice listener. Links without TLS send their events there, so that of a far node moves with
// its peer address.
func (n *Node) Ice() string {
	if n.Far {
		return fmt.Sprintf("%s:%d", n.peerHost(), IcePort)
	}
	return fmt.Sprintf("%s:%d", n.Host, IcePort)
}

// Peer is the address of the peer listener, which Move changes.
func (n *Node) Peer() string { return fmt.Sprintf("%s:%d", n.peerHost(), PeerPort) }

// Log returns the path of the file that collects the node's output across restarts.
func (n *Node) Log() string { return filepath.Join(n.lab.dir, n.Name+n.suffix+".log") }

// Data is the node's data directory.
func (n *Node) Data() string {
	if n.lab.Disks {
		return filepath.Join(n.disk(), "data"+n.suffix)
	}
	return filepath.Join(n.lab.dir, n.Name+n.suffix)
}

// Start starts the node unless it is running. It does not wait until the node serves.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.Process.alive() {
		return nil
	}
	if n.reaped != nil {
		<-n.reaped
	}
	if err := n.powerOn(); err != nil {
		return err
	}
	log, err := os.OpenFile(n.Log(), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	binary := n.siteBinary()
	if n.OtherRelease {
		binary = n.lab.OtherBinary
	}
	cmd := n.command(binary, n.arguments()...)
	n.next, cmd.Env = startup{}, environment()
	cmd.Dir, cmd.Stdout, cmd.Stderr = n.lab.dir, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a Ctrl-C must reach only the harness
	if n.lab.Owner.PID != 0 {
		linux.SignalWithParent(cmd.SysProcAttr, syscall.SIGKILL)
	}
	fmt.Fprintf(log, "%s%s: %s\n", startMark, time.Now().Format(time.RFC3339Nano), strings.Join(cmd.Args, " "))
	if err := n.lab.within(n.Name, func() error { return n.launch(cmd) }); err != nil {
		return fmt.Errorf("start %s: %w", n.Name, err)
	}
	n.update(func() { n.Process = find(cmd.Process.Pid) })
	n.signalled.Store(false)
	n.lab.report(n, history.ProcessStarted)
	exitCode, reaped := make(chan int, 1), make(chan struct{})
	n.exitCode, n.reaped = exitCode, reaped
	go func() {
		defer close(reaped)
		_ = cmd.Wait() // ProcessState holds the result
		if n.signalled.Load() {
			n.lab.report(n, history.ProcessStopped)
		} else {
			n.lab.report(n, history.ProcessExited)
		}
		exitCode <- cmd.ProcessState.ExitCode()
	}()
	return errors.Join(n.startTracer(), n.lab.save())
}

// environment returns the environment of this process without the settings of floe, which are for another cluster.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "FLOE_") })
}

// report calls the lab's OnProcess, unless the node is a successor.
func (l *Lab) report(n *Node, event history.ProcessEvent) {
	if l.OnProcess == nil || n.suffix != "" {
		return
	}
	output := ""
	if event == history.ProcessExited {
		output, _ = n.LogTail(tailLines) // the exit matters more than its reason
	}
	l.OnProcess(n.Name, event, output)
}

// end sends a signal that ends the node's process.
func (n *Node) end(s syscall.Signal) error {
	if n.Process.alive() {
		n.signalled.Store(true)
	}
	return n.Process.signal(s)
}

// startMark begins the line that Start writes to the node's log.
const startMark = "--- start "

// launch starts the process. In a lab with clocks, it first installs the node's wall clock.
func (n *Node) launch(cmd *exec.Cmd) error {
	if !n.lab.Clocks {
		return cmd.Start()
	}
	cmd.SysProcAttr.Ptrace = true
	if err := cmd.Start(); err != nil {
		return err
	}
	err := release(cmd.Process.Pid, func(p process) error {
		return errors.Join(p.installClock(), p.setClock(n.Offset, n.Drift))
	})
	if err != nil {
		err = errors.Join(err, cmd.Process.Kill())
		_ = cmd.Wait() // reap the killed process
	}
	return err
}

// update calls f, which modifies saved fields of the node, under the lock that excludes a concurrent save.
func (n *Node) update(f func()) {
	n.lab.saving.Lock()
	defer n.lab.saving.Unlock()
	f()
}

// Running reports whether the node's process exists, paused or not.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.Process.alive()
}

// Paused reports whether the node's process is stopped by Pause.
func (n *Node) Paused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.Process.paused()
}

// exitTimeout is how long a killed process may take to exit. The kernel first completes its pending I/O, which takes
// long if the host's disk is slow.
const exitTimeout = time.Minute

// Kill sends SIGKILL and waits until the node has exited. It thaws a frozen disk, because a process that is blocked on
// one cannot exit.
func (n *Node) Kill() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return errors.Join(n.end(syscall.SIGKILL), n.Thaw(), n.Process.await(exitTimeout), n.stopTracer())
}

// Stop sends SIGTERM and reports whether the node exited within the limit.
func (n *Node) Stop(limit time.Duration) (exited bool, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	err = n.end(syscall.SIGTERM)
	return n.Process.await(limit) == nil, err
}

// Pause suspends the node with SIGSTOP.
func (n *Node) Pause() error { return n.send(syscall.SIGSTOP) }

// Resume continues a paused node. It has no effect on other nodes.
func (n *Node) Resume() error { return n.send(syscall.SIGCONT) }

func (n *Node) send(s syscall.Signal) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.Process.signal(s)
}
