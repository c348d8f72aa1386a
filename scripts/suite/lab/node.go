package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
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

// arguments returns the arguments of floe start. The first node bootstraps the cluster and the others join it. Restarts
// rely on the data directory and on the other nodes' current peer addresses.
func (n *Node) arguments() []string {
	data, join := n.Data(), n.next.join
	switch {
	case n.Empty:
		data, join = n.emptyData(), []string{fmt.Sprintf("%s:%d", n.Host, PeerPort+1)}
	case join == nil && (n != n.lab.Site(n.Far)[0] || n.Replaced || n.Moves > 0):
		join = n.lab.others(n, (*Node).Peer)
	}
	args := append([]string{"start", "--data", data, "--id", n.Name}, n.addressFlags()...)
	if n.lab.Namespaces { // floe needs these flags to listen on a non-loopback address
		args = append(args, "--allow-from", n.lab.Network())
		if !n.lab.TLS {
			args = append(args, "--insecure=peer,http")
		}
	}
	if n.lab.TLS {
		args = slices.Concat(args, n.tlsFlags(n.Name), n.lab.tokenFlags(n),
			[]string{"--gossip-key-file", n.secret("gossip.key")})
		if other := n.lab.Site(!n.Far); len(other) > 0 {
			args = append(args, "--clusters-ca", other[0].Admin().CA)
		}
	}
	if n.Far {
		args = append(args, "--ice", n.Ice())
	}
	if n.Rejoin {
		args = append(args, "--rejoin")
	}
	if n.lab.NATS {
		args = append(args, "--nats", fmt.Sprintf(":%d", NATSPort))
	}
	if n.NonVoter {
		args = append(args, "--non-voter")
	}
	if n.lab.Replicas { // their configuration lists the others
		args = append(args, n.replicaFlags()...)
	} else if len(join) > 0 {
		args = append(args, "--join", strings.Join(join, ","))
	}
	return append(append(args, n.lab.Flags...), n.next.flags...)
}

// addressFlags returns the flags that say where the node listens, and where the others reach it.
func (n *Node) addressFlags() []string {
	if n.lab.Advertise && n.Number%2 == 0 && n.Moves == 0 {
		return []string{"--bind", "0.0.0.0", "--advertise", n.Host}
	}
	return []string{"--bind", n.Host, "--peer", n.Peer()}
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

// startup holds the join addresses and flags that apply only to a node's next start.
type startup struct{ join, flags []string }

func (n *Node) prepare(s startup) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.next = s
}

// StartWith starts a stopped node with additional flags, which apply to this start only.
func (n *Node) StartWith(flags ...string) error {
	n.prepare(startup{flags: flags})
	return n.Start()
}

// StartJoining is like StartWith, and names all other nodes in --join even for the node that formed the cluster.
func (n *Node) StartJoining(flags ...string) error {
	n.prepare(startup{n.lab.others(n, (*Node).Peer), flags})
	return n.Start()
}

// Bootstrap starts the node as one of the lab's first nodes, which form a cluster together.
func (n *Node) Bootstrap(voters int) error {
	s := startup{flags: []string{"--bootstrap-expect", strconv.Itoa(voters)}}
	for _, o := range n.lab.Nodes[:voters] {
		s.join = append(s.join, o.Peer())
	}
	n.prepare(s)
	return n.Start()
}

// JoinSilent prepares the node's next start: it sets a stop timeout, and puts three addresses that drop all packets at
// the front of the join list.
func (n *Node) JoinSilent(stopTimeout time.Duration) error {
	if !n.lab.Namespaces {
		return ErrNoNetwork
	}
	var join, steps []string
	for i := 251; i <= 253; i++ {
		join = append(join, fmt.Sprintf("%s:%d", n.lab.host(i), PeerPort))
		// Without a neighbour entry ARP would fail, and the kernel would report that.
		steps = append(steps, "neigh replace "+n.lab.host(i)+" lladdr 02:00:00:00:00:01 dev eth0 nud permanent")
	}
	n.prepare(startup{append(join, n.lab.others(n, (*Node).Peer)...), []string{"--stop-timeout", stopTimeout.String()}})
	return ipAll(steps, "-n", n.lab.namespace(n.Name))
}
