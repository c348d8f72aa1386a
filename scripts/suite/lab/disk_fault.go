package lab

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"floe/scripts/floetest/linux"
)

// ErrNoTracer means that disk faults cannot be injected, because root or strace is missing.
var ErrNoTracer = errors.New("disk errors and delays need root and strace, see scripts/install-deps")

// DiskFault is an error or a delay that strace(1) injects into a node's system calls.
type DiskFault string

// The disk faults; see also [Slow].
const (
	NoDiskFault DiskFault = ""
	// FailsOnce makes one sync fail. Afterwards the disk works again.
	FailsOnce DiskFault = "once"
	// Fails makes every pwrite and every sync fail.
	Fails DiskFault = "always"
	// FailsReads makes every pread fail. The spool reads that way, while the Raft log is mapped into memory.
	FailsReads DiskFault = "reads"
)

// Slow returns the fault that delays each sync. The delay must be at least a microsecond.
func Slow(delay time.Duration) DiskFault { return DiskFault("slow " + delay.String()) }

// syncs are the system calls that make files durable.
const syncs = "fsync,fdatasync,syncfs"

// injection returns strace's inject expression for the fault, or "" for NoDiskFault.
func (t DiskFault) injection() (string, error) {
	switch text, slow := strings.CutPrefix(string(t), "slow "); {
	case slow:
		delay, err := time.ParseDuration(text)
		if err != nil || delay < time.Microsecond {
			return "", fmt.Errorf("invalid disk delay %q", text)
		}
		return fmt.Sprintf("%s:delay_enter=%d", syncs, delay.Microseconds()), nil
	case t == NoDiskFault:
		return "", nil
	case t == FailsOnce:
		return syncs + ":error=EIO", nil
	case t == FailsReads:
		return "pread64:error=EIO", nil
	case t == Fails:
		return syncs + ",pwrite64:error=EIO", nil
	}
	return "", fmt.Errorf("unknown disk fault %q", string(t))
}

// InjectDiskFault injects a disk fault until ClearDiskFault. Fails and Slow survive restarts of the node.
func (n *Node) InjectDiskFault(t DiskFault) error {
	if _, err := exec.LookPath("strace"); err != nil || os.Geteuid() != 0 {
		return ErrNoTracer
	}
	if _, err := t.injection(); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := errors.Join(n.stopTracer(), ignoreMissing(os.Remove(n.hitMark()))); err != nil {
		return err
	}
	n.update(func() { n.DiskFault, n.Failed = t, n.Failed || t == FailsOnce || t == Fails })
	if !n.Process.alive() {
		if t == FailsReads { // it would keep the node from opening its database
			n.update(func() { n.DiskFault = NoDiskFault })
		}
		return n.lab.save()
	}
	return errors.Join(n.startTracer(), n.lab.save())
}

// hitMark is the file that the tracer creates when it first fails or delays a system call.
func (n *Node) hitMark() string { return filepath.Join(n.lab.dir, n.Name+".hit") }

// DiskFaultHit reports whether the latest disk fault has failed or delayed a system call of the node.
func (n *Node) DiskFaultHit() bool {
	_, err := os.Stat(n.hitMark())
	return err == nil
}

// ClearDiskFault undoes InjectDiskFault. A node that saw a disk error still needs a restart to recover.
func (n *Node) ClearDiskFault() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.DiskFault == NoDiskFault && !n.Failed && n.Tracer.PID == 0 {
		return nil
	}
	n.update(func() { n.DiskFault, n.Failed = NoDiskFault, false })
	return errors.Join(n.stopTracer(), n.lab.save())
}

// tracerArgument is the first argument of a tracer's process.
const tracerArgument = "lab-tracer"

// startTracer runs this program as the node's tracer (see ServeTracer) and waits until it has attached.
func (n *Node) startTracer() error {
	if n.DiskFault == NoDiskFault {
		return nil
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(program, tracerArgument, strconv.Itoa(n.Process.PID), string(n.DiskFault), n.hitMark())
	cmd.Dir = n.lab.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if n.lab.Owner.PID != 0 {
		linux.SignalWithParent(cmd.SysProcAttr, syscall.SIGTERM)
	}
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the tracer of %s: %w", n.Name, err)
	}
	line, _ := bufio.NewReader(pipe).ReadString('\n') // returns early if the tracer exits
	if line != wireReady {
		err := cmd.Wait()
		if !n.Process.alive() { // the node exited before the tracer could attach
			return nil
		}
		return fmt.Errorf("attach the tracer to %s: %w: %s", n.Name, err, stderr.String())
	}
	n.update(func() {
		n.Tracer = find(cmd.Process.Pid)
		if n.DiskFault == FailsOnce || n.DiskFault == FailsReads { // do not inject it again after a restart
			n.DiskFault = NoDiskFault
		}
	})
	go func() { _ = cmd.Wait() }() // reap the tracer, which exits with the node or on SIGTERM
	return nil
}

// stopTracer detaches the tracer. It briefly thaws a frozen disk, because strace cannot detach from a thread that is
// blocked on one.
func (n *Node) stopTracer() error {
	if !n.Tracer.alive() {
		n.update(func() { n.Tracer = process{} })
		return nil
	}
	frozen, err := n.thawIfFrozen()
	if err != nil {
		return err
	}
	err = errors.Join(n.Tracer.signal(syscall.SIGTERM), n.Tracer.await(exitTimeout))
	if frozen {
		err = errors.Join(err, n.Freeze())
	}
	n.update(func() { n.Tracer = process{} })
	return err
}

// Traced reports whether a tracer is attached to the node.
func (n *Node) Traced() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.Tracer.alive()
}

// ServeTracer runs the tracer and exits if this process was started as one. Otherwise it returns at once. Programs that
// use [Node.InjectDiskFault] must call it first.
func ServeTracer() {
	if len(os.Args) != 5 || os.Args[1] != tracerArgument {
		return
	}
	if err := serveTracer(os.Args[2], DiskFault(os.Args[3]), os.Args[4]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// serveTracer runs strace on a process until that process exits, this one gets SIGTERM, or FailsOnce has been injected.
func serveTracer(pid string, t DiskFault, hitMark string) error {
	injection, err := t.injection()
	if err != nil {
		return err
	}
	calls, _, _ := strings.Cut(injection, ":")
	cmd := exec.Command("strace", "-fy", "-p", pid, "-e", "trace="+calls, "-e", "signal=none", "-e", "inject="+injection)
	cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{}, syscall.SIGTERM)
	pipe, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	end := make(chan os.Signal, 1)
	signal.Notify(end, syscall.SIGTERM)
	if err := cmd.Start(); err != nil {
		return err
	}
	detach := func() { _ = cmd.Process.Signal(syscall.SIGTERM) } // strace detaches from all threads before it exits
	go func() {
		<-end
		detach()
	}()
	attached, first := watchTracer(pipe, sync.OnceFunc(func() {
		if t == FailsOnce {
			detach()
		}
		_ = os.WriteFile(hitMark, nil, 0o644) // without the mark, the fault counts as unconfirmed
	}))
	err = cmd.Wait()
	if !attached {
		return fmt.Errorf("strace: %w: %s", err, first)
	}
	return nil // strace's exit status does not matter once it has attached
}

// watchTracer reads strace's output until it exits, and prints wireReady when strace has attached. It calls hit for
// each injected error or delay. It also returns any output from before strace attached.
func watchTracer(pipe io.Reader, hit func()) (attached bool, first string) {
	lines := bufio.NewScanner(pipe)
	for lines.Scan() {
		switch text := lines.Text(); {
		case !attached && strings.Contains(text, " attached"):
			attached = true
			fmt.Print(wireReady)
		case !attached:
			first += text + "\n"
		case strings.Contains(text, "pread64"): // Go's runtime reads its CPU limit that way too
			if strings.Contains(text, "/spool") {
				hit()
			}
		case strings.Contains(text, "(INJECTED)") || strings.Contains(text, "(DELAYED)"):
			hit()
		}
	}
	return attached, first
}
