package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// asideSuffix names a node's second data directory, which is next to the first.
const asideSuffix = ".aside"

func (n *Node) aside() string { return n.Data() + asideSuffix }

// HasAside reports whether the node has a second data directory. If so, Data may be the outdated one.
func (n *Node) HasAside() bool {
	_, err := os.Stat(n.aside())
	return err == nil
}

// MoveAside moves the data directory of a stopped node away, so that it starts empty.
func (n *Node) MoveAside() error {
	n.lab.tryInvite(context.Background(), n)
	n.update(func() { n.Replaced = true })
	return errors.Join(os.Rename(n.Data(), n.aside()), dropSpool(n.aside()))
}

// CopyAside copies the data directory of a stopped node.
func (n *Node) CopyAside() error {
	return errors.Join(run("", "cp", "-a", n.Data(), n.aside()), dropSpool(n.aside()))
}

// dropSpool deletes the spool of the second data directory, as the manual tells operators to before they start an
// older copy. Its events would otherwise be delivered again, or after newer ones.
func dropSpool(data string) error {
	return errors.Join(os.RemoveAll(filepath.Join(data, "spool")), os.RemoveAll(filepath.Join(data, "durable-spool")))
}

// SwapData exchanges the two data directories of a stopped node.
func (n *Node) SwapData() error {
	between := n.Data() + ".swap"
	return errors.Join(os.Rename(n.Data(), between), os.Rename(n.aside(), n.Data()), os.Rename(between, n.aside()))
}

// DropAside deletes the second data directory. It syncs, so that a later power cut cannot undo a swap.
func (n *Node) DropAside() error {
	return errors.Join(os.RemoveAll(n.aside()), run("", "sync", "-f", n.disk()))
}

// StartSuccessor starts a second process with the node's id, --rejoin and an empty data directory. All its listeners
// are at the node's next peer address, and its join list includes the present one.
func (n *Node) StartSuccessor() error {
	next := &Node{Name: n.Name, Number: n.Number, Host: n.movedHost(n.Moves + 1), NonVoter: n.NonVoter, Replaced: true,
		lab: n.lab, suffix: asideSuffix}
	n.lab.tryInvite(context.Background(), n)
	n.successor = next
	return errors.Join(n.lab.addAddress(n, next.Host), next.StartWith("--rejoin"))
}

// Current returns the node's successor while it has one, and otherwise the node.
func (n *Node) Current() *Node {
	if n.successor != nil {
		return n.successor
	}
	return n
}

// AdoptSuccessor kills both processes, and gives the node its successor's data, peer address and log output.
func (n *Node) AdoptSuccessor() error {
	next := n.successor
	n.successor = nil
	if err := errors.Join(next.Kill(), n.lab.Move(n.Name), n.SwapData(), n.DropAside()); err != nil {
		return err
	}
	output, err := os.ReadFile(next.Log())
	if err != nil {
		return err
	}
	log, err := os.OpenFile(n.Log(), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = log.Write(output)
	return errors.Join(err, log.Close(), os.Remove(next.Log()))
}

// AwaitRefusal waits until the process that Start began exits. It returns an error unless the exit code is not 0 and
// the output contains the reason.
func (n *Node) AwaitRefusal(ctx context.Context, reason string) error {
	select {
	case <-ctx.Done():
		return errors.New("it is still running")
	case code := <-n.exitCode:
		output, err := n.LogTail(tailLines)
		if err == nil && (code == 0 || !strings.Contains(output, reason)) {
			err = fmt.Errorf("it exited with code %d: %s", code, output[strings.LastIndex(output, "\n")+1:])
		}
		return err
	}
}

// Upgrade kills a node that runs the other release, and makes its later starts use the binary under test.
func (n *Node) Upgrade() error {
	if !n.OtherRelease {
		return nil
	}
	n.update(func() { n.OtherRelease = false })
	return n.Kill()
}

// Set changes a runtime setting of the node until it stops.
func (n *Node) Set(ctx context.Context, name, value string) error {
	_, err := n.floe(ctx, "settings", name, value, "--addr", n.HTTP())
	return err
}
