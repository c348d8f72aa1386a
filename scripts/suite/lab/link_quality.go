package lab

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"floe/scripts/floetest/linux"
)

// Line is a degraded network path from one node to another.
type Line struct {
	From string `json:"from"`
	To   string `json:"to"`
	Quality
}

// Quality describes how a line is degraded.
type Quality struct {
	// Delay is the added latency, which varies by up to Jitter. Delayed packets stay in order.
	Delay  time.Duration `json:"delay_ns,omitempty"`
	Jitter time.Duration `json:"jitter_ns,omitempty"`
	// Loss, Duplicate and Reorder are the percentages of packets that are dropped, sent twice and reordered.
	Loss      int `json:"loss,omitempty"`
	Duplicate int `json:"duplicate,omitempty"`
	Reorder   int `json:"reorder,omitempty"`
	// Corrupt is the percentage of peer-port packets that get one wrong payload byte and a matching checksum. Other
	// ports are spared, because their protocols cannot detect corruption.
	Corrupt int `json:"corrupt,omitempty"`
	// Mbit limits the bandwidth, in Mbit/s, with a queue of 400 ms. Zero means no limit.
	Mbit int `json:"mbit,omitempty"`
}

// Spoil degrades the lines from the nodes in from to the nodes in to. Clients are not affected. Pass name to Heal to
// undo it.
//
// Kernels often lack netem, so a helper process, the wire, forwards the affected packets while any line is degraded.
func (l *Lab) Spoil(name string, from, to []string, q Quality) error {
	if !l.Namespaces {
		return ErrNoNetwork
	}
	var lines []Line
	for _, f := range from {
		for _, t := range to {
			if f != t {
				lines = append(lines, Line{f, t, q})
			}
		}
	}
	if l.Lines == nil {
		l.Lines = map[string][]Line{}
	}
	l.Lines[name] = lines
	return l.applyLines()
}

// applyLines restarts the wire with the current lines. The affected nodes lose packets for a few milliseconds.
func (l *Lab) applyLines() error {
	if !l.Namespaces {
		return l.save()
	}
	errs := []error{l.stopWire()}
	if l.needsWire() {
		errs = append(errs, l.save(), l.startWire())
	}
	return errors.Join(append(errs, l.save())...)
}

func (l *Lab) needsWire() bool { return len(l.Lines) > 0 || l.RoundTrip > 0 || l.LocalRoundTrip > 0 }

// degradedNodes returns the nodes at the receiving end of a degraded line.
func (l *Lab) degradedNodes() []*Node {
	var out []*Node
	for _, n := range l.Nodes {
		if len(l.linesTo(n.Name)) > 0 {
			out = append(out, n)
		}
	}
	return out
}

// linesTo returns the quality of each degraded line to a node, by the sender's name.
func (l *Lab) linesTo(name string) map[string]Quality {
	lines := map[string]Quality{}
	for _, all := range l.Lines {
		for _, line := range all {
			if line.To == name {
				lines[line.From] = lines[line.From].and(line.Quality)
			}
		}
	}

	to, err := l.Node(name)
	if err != nil {
		return lines
	}
	for _, from := range l.Nodes {
		if distance := l.roundTrip(from, to); distance > 0 {
			q := lines[from.Name]
			q.Delay += distance / 2
			lines[from.Name] = q
		}
	}
	return lines
}

// and combines two qualities, taking the worse value of each field.
func (q Quality) and(o Quality) Quality {
	return Quality{Delay: max(q.Delay, o.Delay), Jitter: max(q.Jitter, o.Jitter), Loss: max(q.Loss, o.Loss),
		Duplicate: max(q.Duplicate, o.Duplicate), Reorder: max(q.Reorder, o.Reorder), Corrupt: max(q.Corrupt, o.Corrupt),
		Mbit: cmp.Or(min(q.Mbit, o.Mbit), q.Mbit, o.Mbit)}
}

// wireArgument is the first argument of the wire's process.
const wireArgument = "lab-wire"

// startWire runs this program as the wire (see ServeWire) and waits until it forwards packets.
func (l *Lab) startWire() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(program, wireArgument, strconv.Itoa(l.Number))
	cmd.Dir = l.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if l.Owner.PID != 0 {
		linux.SignalWithParent(cmd.SysProcAttr, syscall.SIGKILL)
	}
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	log, err := os.Create(l.wireLog())
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stderr = log
	if err := l.within(hub, cmd.Start); err != nil {
		return fmt.Errorf("start the wire: %w", err)
	}
	l.Wire = find(cmd.Process.Pid)
	line, _ := bufio.NewReader(pipe).ReadString('\n') // returns early if the wire exits
	if line != wireReady {
		text, _ := os.ReadFile(l.wireLog())
		return errors.Join(fmt.Errorf("start the wire: %s", text), cmd.Process.Kill(), cmd.Wait())
	}
	go func() { _ = cmd.Wait() }() // reap the process once stopWire has killed it
	return nil
}

func (l *Lab) wireLog() string { return filepath.Join(l.dir, "wire.log") }

// stopWire kills the wire and reconnects the nodes directly to the bridge.
func (l *Lab) stopWire() error {
	errs := []error{l.Wire.signal(syscall.SIGKILL), l.Wire.await(exitTimeout)}
	l.Wire = process{}
	h := l.namespace(hub)
	bridges, err := exec.Command("ip", "-n", h, "-brief", "link", "show", "type", "bridge").Output()
	errs = append(errs, err)
	var steps []string
	for _, n := range l.Nodes {
		// Only a node whose traffic went through the wire has a side bridge.
		if side := sideBridge(n.Name); slices.Contains(strings.Fields(string(bridges)), side) {
			steps = append(steps, "link set "+n.Name+" master br0", "link del "+side)
		}
	}
	return errors.Join(append(errs, ipAll(steps, "-n", h))...)
}
