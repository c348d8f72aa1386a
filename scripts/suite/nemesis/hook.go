package nemesis

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"floe/scripts/suite/history"
	"floe/scripts/suite/schedule"
	"floe/transport/http/api"
)

// Hook is the user's command that injects faults into a cluster outside a lab. docs/operate/failure-testing.md has the
// contract.
type Hook struct {
	// Command is a shell command, to which each call appends its arguments. It runs in Dir.
	Command, Dir string
	// Nodes holds the ids of the cluster's nodes, voters first.
	Nodes []string
}

const (
	hookTimeout   = 2 * time.Minute
	maxHookOutput = 16 << 20
	// exitUnsupported is the exit code with which a hook declines a verb.
	exitUnsupported = 3
)

var errUnsupported = errors.New("the hook does not support it")

// Verbs returns the verbs of the faults that the hook can inject.
func (h *Hook) Verbs(ctx context.Context) ([]string, error) {
	output, err := h.call(ctx, "list")
	return strings.Fields(output), err
}

// Address returns the IP address at which this machine reaches a node, or "" if the hook does not know it.
func (h *Hook) Address(ctx context.Context, node string) (string, error) {
	output, err := h.call(ctx, "address", node)
	if errors.Is(err, errUnsupported) || err == nil && output == "" {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if _, err := netip.ParseAddr(output); err != nil {
		return "", fmt.Errorf("hook address %s: %q is not an IP address", node, output)
	}
	return output, nil
}

// call runs the hook and returns its output.
func (h *Hook) call(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, hookTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", h.Command + ` "$@"`, "hook"}, args...)...)
	stdout, err := outputFile()
	if err != nil {
		return "", err
	}
	defer stdout.Close()
	stderr, err := outputFile()
	if err != nil {
		return "", err
	}
	defer stderr.Close()
	cmd.Dir, cmd.Stdout, cmd.Stderr = h.Dir, stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a Ctrl-C must not leave a fault half injected
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	switch err = cmd.Run(); {
	case err == nil:
		return readOutput(stdout)
	case ctx.Err() != nil:
		err = ctx.Err()
	case cmd.ProcessState.ExitCode() == exitUnsupported:
		err = errUnsupported
	}
	reason, _ := readOutput(stderr) // the hook's own failure matters more
	lines := strings.Split(reason, "\n")
	for _, line := range lines[max(0, len(lines)-10):] {
		if line != "" {
			err = fmt.Errorf("%w\n  %s", err, api.Printable(line))
		}
	}
	return "", fmt.Errorf("hook %s: %w", strings.Join(args, " "), err)
}

// outputFile returns a nameless file for the output of a hook. A node that the hook starts inherits it, and would die
// of SIGPIPE at its next log line if it were a pipe.
func outputFile() (*os.File, error) {
	file, err := os.CreateTemp("", "floe-hook-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// readOutput reads an outputFile without moving its offset, at which such a node goes on writing.
func readOutput(file *os.File) (string, error) {
	output, err := io.ReadAll(io.NewSectionReader(file, 0, maxHookOutput))
	return strings.TrimSpace(string(output)), err
}

// do runs a verb to its end, even if the run is interrupted.
func (h *Hook) do(verb string, args ...string) error {
	_, err := h.call(context.Background(), append([]string{verb}, args...)...)
	return err
}

func (n *Nemesis) injectByHook(s step, victims []string) error {
	v, args := VerbOf(s), victims
	if v.Nodes == direction || v.Nodes == path {
		from, to := n.ends(v.Nodes, s, victims)
		args = []string{strings.Join(from, ","), strings.Join(to, ",")}
	}
	n.undoneBy[s.Number] = v.Undo
	return n.Hook.do(v.Name, slices.Concat(args, v.values(s))...)
}

// undoByHook ends a step. A hook's heal ends the other active steps too, except changes of membership, so
// a plan must end them at the same time; see [HealedEarly].
func (n *Nemesis) undoByHook(s step, victims []string) error {
	remedy := n.undoneBy[s.Number]
	for _, number := range slices.Sorted(maps.Keys(n.victims)) {
		others := n.victims[number]
		switch {
		case number == s.Number:
		case remedy == Heal && n.undoneBy[number] != Return:
			n.conclude(others)
			n.faults[number].Held.End = n.Log.Now()
			defer func() { n.faults[number].End = n.Log.Now() }()
			delete(n.victims, number)
		case remedy == n.undoneBy[number]: // that step keeps its nodes down or paused
			victims = without(victims, others)
		}
	}
	switch {
	case remedy == Heal:
		return n.Hook.do(remedy.String())
	case len(victims) == 0:
		return nil
	}
	return n.Hook.do(remedy.String(), victims...)
}

// HealedEarly finds a step that a hook would end before its time, and the step whose heal would do so.
func HealedEarly(steps []schedule.Step) (early, by schedule.Step, found bool) {
	for _, by := range steps {
		for _, s := range steps {
			if VerbOf(by).Undo == Heal && VerbOf(s).Undo != Return && s.Spans(by.End(), by.EndLine) && s.End() > by.End() {
				return s, by, true
			}
		}
	}
	return early, by, false
}

// healByHook ends all faults. Members that are still out return after the heal, because they may need a quorum.
func (n *Nemesis) healByHook() error {
	if len(n.faults) == 0 {
		return nil
	}
	errs := []error{n.Hook.do(Heal.String())}
	for number, f := range n.faults {
		if n.undoneBy[number] == Return && f.End == history.Never {
			errs = append(errs, n.Hook.do(Return.String(), f.Nodes...))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return &CleanupError{fmt.Errorf("faults may still be in effect: %w", err)}
	}
	return nil
}

// CleanupError means that something was left behind in a user's cluster.
type CleanupError struct{ Err error }

// Error implements error.
func (e *CleanupError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *CleanupError) Unwrap() error { return e.Err }
