package lab

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"floe/cluster/wake"
)

// Leave runs floe leave against the node, whose process then exits.
func (n *Node) Leave(ctx context.Context) error {
	_, err := n.floe(ctx, "leave", "--addr", n.HTTP())
	return err
}

// Drain runs floe drain against the node.
func (n *Node) Drain(ctx context.Context) error {
	_, err := n.floe(ctx, "drain", "--timeout", "30s", "--addr", n.HTTP())
	return err
}

// ForceRemove runs floe remove --force against the other nodes. The node may be running or down.
func (n *Node) ForceRemove(ctx context.Context) error {
	_, err := n.floe(ctx, "remove", n.Name, "--force", "--addr", strings.Join(n.lab.others(n, (*Node).HTTP), ","))
	return err
}

// TakeOut repeats a removal, such as Leave or ForceRemove, until the node is no longer a member or ctx is done. There
// may be no leader at first, and an attempt with an unknown outcome may have succeeded.
func (n *Node) TakeOut(ctx context.Context, remove func(context.Context) error) error {
	var first error
	for {
		err := remove(ctx)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
		select {
		case <-ctx.Done():
			return first
		case <-time.After(500 * time.Millisecond):
		}
		if n.unlisted(ctx) {
			return nil
		}
	}
}

// unlisted reports whether a leader lists its members without the node.
func (n *Node) unlisted(ctx context.Context) bool {
	type member struct{ ID string }
	return slices.ContainsFunc(n.lab.others(n, (*Node).HTTP), func(address string) bool {
		var status struct {
			Role    string
			Members []member
		}
		out, err := n.floe(ctx, "status", "--json", "--addr", address)
		return err == nil && json.Unmarshal([]byte(out), &status) == nil && status.Role == "leader" &&
			!slices.Contains(status.Members, member{n.Name})
	})
}

// Replace simulates replacing a machine: it kills the node, removes it from the cluster and deletes its data. The data
// is kept if the removal fails.
func (n *Node) Replace(ctx context.Context) error {
	if err := errors.Join(n.Kill(), n.TakeOut(ctx, n.ForceRemove)); err != nil {
		return err
	}
	return n.wipe(ctx)
}

// RemoveAndWipe is like Replace, but removes the node before killing it, so the cluster never has a dead voter.
func (n *Node) RemoveAndWipe(ctx context.Context) error {
	if err := n.ForceRemove(ctx); err != nil {
		return err
	}
	if err := n.Kill(); err != nil {
		return err
	}
	return n.wipe(ctx)
}

// LoseData simulates a lost volume: it kills the node and deletes its data, without telling the cluster. The node then
// starts with --rejoin until it has been readmitted.
func (n *Node) LoseData(ctx context.Context) error {
	if err := n.Kill(); err != nil {
		return err
	}
	n.setRejoin(true)
	return n.wipe(ctx)
}

func (n *Node) setRejoin(rejoin bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.update(func() { n.Rejoin = rejoin })
}

// wipe deletes the data directory of a stopped node.
func (n *Node) wipe(ctx context.Context) error {
	n.lab.tryInvite(ctx, n)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.update(func() { n.Replaced, n.Damaged = true, false })
	return errors.Join(os.RemoveAll(n.Data()), n.lab.save())
}

// Readmit makes the node a member again in its original role, retrying until ctx is done. A node of the other release
// is upgraded first, because the cluster version may have risen while it was out.
func (n *Node) Readmit(ctx context.Context) error {
	if err := n.Upgrade(); err != nil {
		return err
	}
	for {
		err := n.advanceJoin(ctx)
		if err == nil {
			n.setRejoin(false)
			return n.lab.save()
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("readmit %s: %w", n.Name, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// JoinAsVoter is Readmit, and then waits until the node is ready. While a node replays the log, its status can show the
// role of an earlier membership.
func (n *Node) JoinAsVoter(ctx context.Context) error {
	for {
		if err := n.Readmit(ctx); err != nil {
			return err
		}
		_, err := n.floe(ctx, "ready", "--addr", n.HTTP())
		if err == nil || !wake.After(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// StartError reports that a node exited instead of serving. Output holds the end of its log.
type StartError struct{ Node, Output string }

// Error implements error.
func (r *StartError) Error() string { return r.Node + " exited: " + r.Output }

// tailLines is how many log lines of an exited node are reported. It is enough to include the start of a stack trace.
const tailLines = 200

// StartAndWait starts the node and waits until it responds to floe status. If the node exits instead, the error is a
// *[StartError].
func (n *Node) StartAndWait(ctx context.Context) error {
	if err := n.Start(); err != nil {
		return err
	}
	for {
		if !n.Running() {
			output, err := n.LogTail(tailLines)
			return errors.Join(err, &StartError{n.Name, output})
		}
		if _, err := n.floe(ctx, "status", "--json", "--addr", n.HTTP()); err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is running but does not report its status: %w", n.Name, ctx.Err())
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// advanceJoin takes the next step towards membership. It returns nil once the node is a member.
func (n *Node) advanceJoin(ctx context.Context) error {
	if !n.Running() {
		_ = n.lab.Invite(ctx, n) // a node that is still a member needs no token, and may be needed for a quorum
	}
	if err := n.Start(); err != nil {
		return err
	}
	out, err := n.floe(ctx, "status", "--json", "--addr", n.HTTP())
	if err != nil {
		return err
	}
	var status struct{ Role, Leader string }
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		return fmt.Errorf("status of %s: %w", n.Name, err)
	}
	switch status.Role {
	case "leader", "follower", "candidate":
		return nil
	case "non-voter":
		if n.NonVoter {
			return nil
		}
	case "left", "removed":
		errs := []error{n.lab.Invite(ctx, n)}
		for _, peer := range n.lab.others(n, (*Node).Peer) {
			_, err := n.floe(ctx, append([]string{"join", peer, "--addr", n.HTTP()}, n.lab.tokenFlags(n)...)...)
			if err == nil {
				break
			}
			errs = append(errs, err)
		}
		return errors.Join(append(errs, errors.New("join requested"))...)
	}
	return fmt.Errorf("its role is %q", status.Role)
}

// Leader returns the leader of the highest term that a node reports, or "" if none knows a leader.
func (l *Lab) Leader(ctx context.Context) (leader string) {
	term := uint64(0)
	for _, n := range l.Nodes {
		if !n.Running() || n.Paused() {
			continue
		}
		var status struct {
			Leader string
			Term   uint64
		}
		out, err := n.floe(ctx, "status", "--json", "--addr", n.HTTP())
		if err == nil && json.Unmarshal([]byte(out), &status) == nil && status.Leader != "" && status.Term > term {
			leader, term = status.Leader, status.Term
		}
	}
	return leader
}

// ClusterID returns the id of the node's cluster, or "" if it is in none.
func (n *Node) ClusterID(ctx context.Context) (string, error) {
	status, err := n.statusAt(ctx, n.HTTP())
	return status.ClusterID, err
}

// Status is a part of what floe status reports.
type Status struct {
	ClusterID string   `json:"cluster_id"`
	Problems  []string `json:"problems"`
}

func (n *Node) statusAt(ctx context.Context, address string) (status Status, err error) {
	out, err := n.floe(ctx, "status", "--json", "--addr", address)
	if err != nil {
		return status, err
	}
	err = json.Unmarshal([]byte(out), &status)
	return status, err
}

// commandTimeout limits one floe command. It is longer than floe's own timeout.
const commandTimeout = 8 * time.Second

// floe runs a command as the administrator of the node's cluster.
func (n *Node) floe(ctx context.Context, args ...string) (string, error) {
	if args[0] != "leave" && args[0] != "drain" { // these take as long as the node has backlogs
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, commandTimeout)
		defer cancel()
	}
	return n.lab.Output(ctx, slices.Concat([]string{n.siteBinary()}, args, n.tlsFlags(admin), n.lab.commandFlags)...)
}

// others returns an address of each other node of the same cluster.
func (l *Lab) others(n *Node, address func(*Node) string) []string {
	var all []string
	for _, o := range l.Nodes {
		if o != n && o.Far == n.Far && o.InService() {
			all = append(all, address(o))
		}
	}
	return all
}
