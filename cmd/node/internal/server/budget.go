package server

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"al.essio.dev/pkg/shellescape"
	"github.com/KimMachineGun/automemlimit/memlimit"
	"golang.org/x/sys/unix"

	"floe/cluster/datadir"
	"floe/cluster/logstore"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/ice/client"
)

// openBudget sets up the memory and the spool that all event queues share.
func (n *Node) openBudget() error {
	o := n.options
	dir, err := spoolDir(o.SpoolDir, o.DataDir, n.cluster.ID())
	if err != nil {
		return fmt.Errorf("--spool-dir: %w", n.withSpoolRemedy(err))
	}
	n.spool = dir
	n.formerSpools, err = findFormerSpools(o.DataDir, dir)
	if err != nil { // a node must start on a full disk too
		n.log.Warn("cannot keep track of the spool directories", "error", err)
	}
	for _, problem := range n.formerSpools.problems() {
		n.log.Error("problem", "what", problem)
	}
	if err := n.setAsideReplacedSpool(dir); err != nil {
		return fmt.Errorf("--spool-dir: %w", err)
	}
	n.holdSpool(dir)

	memory := queueMemory(o.QueueMemory, memlimit.FromCgroup)
	warnOfLargeBudget(memory, memlimit.FromCgroup, n.log)
	n.budget = delivery.NewBudget(delivery.BudgetConfig{
		Memory: memory, SpoolDir: dir, SpoolBytes: int64(o.SpoolBytes),
		DataDir: o.DataDir, Sync: o.SpoolSync, Stall: o.DiskStall, Log: n.log.Named("delivery"),
	})
	if err := n.budget.Open(); err != nil {
		return fmt.Errorf("open the spool: %w", n.withSpoolRemedy(err))
	}
	n.findSetAside()
	return nil
}

// withSpoolRemedy explains a denied access under --spool-dir, as after a node that root started has been killed.
func (n *Node) withSpoolRemedy(err error) error {
	if n.options.SpoolDir == "" || !errors.Is(err, os.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w; floe's user needs access to %s. If another user has run this node, run chown -R %d %s",
		err, n.options.SpoolDir, os.Geteuid(), shellescape.Quote(spoolUnder(n.options.SpoolDir, n.cluster.ID())))
}

// restoreSpoolOwner gives root's files under --spool-dir to the node's usual user. The spool must be closed.
func (n *Node) restoreSpoolOwner() {
	if n.options.SpoolDir == "" {
		return
	}
	err := logstore.RestoreOwner(n.options.DataDir, spoolUnder(n.options.SpoolDir, n.cluster.ID()))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		n.log.Warn("cannot restore the owner of the spool", "error", err)
	}
}

// queueMemory returns the configured budget. If that is 0, it returns the default, capped at a quarter of the cgroup
// limit.
func queueMemory(given int, cgroupLimit func() (uint64, error)) int64 {
	if given > 0 {
		return int64(given)
	}
	if limit, err := cgroupLimit(); err == nil { // fails if there is no limit
		return int64(min(delivery.DefaultMemory, limit/4))
	}
	return delivery.DefaultMemory
}

// spoolDir returns the node's spool directory. It is under parent, which several nodes may share, or else under the
// data directory.
func spoolDir(parent, data, id string) (string, error) {
	if parent == "" || filepath.Clean(parent) == filepath.Clean(data) {
		return filepath.Join(data, datadir.Spool), nil
	}
	dir := spoolUnder(parent, id)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	if err := unix.Access(dir, unix.W_OK); err != nil {
		return "", fmt.Errorf("%s is not writable: %w", dir, err)
	}
	return dir, nil
}

func spoolUnder(parent, id string) string { return filepath.Join(parent, "spool-"+url.PathEscape(id)) }

// listedBacklogs limits the backlogs that a node lists in its status.
const listedBacklogs = 100

func (n *Node) queues() *api.Queues {
	s := n.budget.Stats()
	listed := min(len(s.Backlogs), listedBacklogs)
	out := &api.Queues{
		MemoryBytes: s.Memory, MemoryLimit: s.MemoryLimit, SpoolBytes: s.Spool, SpoolLimit: s.SpoolLimit,
		Backlogs: make([]api.Backlog, listed), More: len(s.Backlogs) - listed,
	}
	for i, b := range s.Backlogs[:listed] {
		out.Backlogs[i] = api.Backlog{
			Node: n.cluster.ID(), Kind: b.Kind, Topic: b.Topic, Receiver: b.Name, Name: b.Client, Address: b.Address,
			Events: b.Events, Bytes: b.Bytes, SpooledBytes: b.SpooledBytes, OldestSeconds: b.Age.Seconds(),
		}
		name, prefixed := topics.GroupName(b.Name)
		if prefixed && b.Kind == "subscriber" && n.cluster.View().Graph.HasGroup(b.Topic, name) {
			out.Backlogs[i].Kind = "group"
			out.Backlogs[i].Receiver = name
		}
	}
	return out
}

// Undelivered counts the events that were not delivered before a stop. Saved is how many of them the next start will
// deliver.
type Undelivered struct{ Events, Saved int }

// stopSending delivers queued events for part of the time until ctx's deadline, and closes the connections.
// It returns how many events were dropped with them. Publishing must have stopped. Events for other nodes cannot be
// saved, so they are sent until the peer port closes and are not counted here.
func (n *Node) stopSending(ctx context.Context) int {
	deadline, _ := ctx.Deadline()
	left := time.Until(deadline)
	farewell := min(left/5, client.FarewellTime)
	sending := left - 2*farewell
	if n.options.SpoolBytes > 0 { // the rest is delivered later, here or elsewhere
		sending = left * 2 / 5
		n.sender.ExpectClose(time.Now().Add(sending + farewell))
	}
	draining, cancel := context.WithTimeout(ctx, sending)
	defer cancel()
	n.hub.Drain(draining)
	n.native.AwaitMembersLeft(draining)
	n.native.Drain(draining)

	dropped := n.hub.Stats().Total.Lost()
	n.hub.Suspend()
	closing, cancel := context.WithTimeout(ctx, farewell)
	defer cancel()
	n.sender.Close(closing)
	return int(n.hub.Stats().Total.Lost() - dropped)
}
