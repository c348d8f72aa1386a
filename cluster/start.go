package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// founding is what the identity's PromisedTo says of a node that founds its cluster.
const founding = "founding"

// checkStart looks, before a node with data takes part, whether another
// process has its id, and whether the join list leads to another cluster.
func (n *Node) checkStart(ctx context.Context) error {
	id := n.Identity()
	if id.State != logstore.Member && id.State != logstore.Joining {
		return nil
	}
	if m, known := n.View().Member(n.id); known && m.Address("peer") != n.cfg.Network.Address {
		if err := n.doubleAt(ctx, m.Address("peer")); err != nil {
			return err
		}
	}
	if err := n.checkJoinList(ctx); err != nil {
		return err
	}
	return n.checkAge(ctx)
}

// checkJoinList refuses a join list that leads to another cluster, unless this
// node's own cluster answers too, there or at a known address.
func (n *Node) checkJoinList(ctx context.Context) error {
	var other *OtherCluster
	ours, found := n.clusterID(), false
	brief, cancel := context.WithTimeout(ctx, n.cfg.Timing.askTime()) // a member does not wait for DNS
	defer cancel()
	for _, g := range n.greet(brief, n.cfg.Join) {
		switch {
		case g.err != nil || g.info.Cluster == "" || recoveredFrom(g.info.Cluster, ours):
		case n.isDouble(g.info):
			return &DuplicateID{ID: n.id, Address: g.address, Dir: n.cfg.DataDir, Detail: " which is running", Bound: true}
		case g.info.Cluster == ours:
			found = true
		default:
			other = &OtherCluster{Node: n.id, Dir: n.cfg.DataDir, Ours: ours, Theirs: g.info.Cluster, Address: g.address}
		}
	}
	if other == nil {
		return nil
	}
	if !found && !recoveredFrom(ours, other.Theirs) {
		known, _ := n.book.All()
		found = slices.ContainsFunc(answered(n.greet(ctx, known)), func(info nodeInfo) bool { return info.Cluster == ours })
	}
	if !found {
		return other
	}
	n.log.Warn("a --join address belongs to another cluster and is ignored", "address", other.Address, "its_cluster", other.Theirs, "cluster", ours)
	return nil
}

// checkAge refuses to start on an older copy of the data, where others that
// answer know better. See vouch.
func (n *Node) checkAge(ctx context.Context) error {
	n.askVouchers(ctx)
	select {
	case err := <-n.fatal:
		return err
	default:
		return nil
	}
}

// begin takes a fresh node to a cluster: one of its own, or that of the join list.
func (n *Node) begin(ctx context.Context) error {
	if len(n.cfg.Join) == 0 {
		return n.found()
	}
	wait := lookSoon
	for tries := 1; ctx.Err() == nil; tries++ {
		done, err := n.tryBegin(ctx, tries)
		if done || err != nil {
			return err
		}
		select {
		case j := <-n.joins:
			j.done <- n.adopt(j.accepted)
			return nil
		case <-time.After(wait):
		case <-ctx.Done():
		}
		wait = min(2*wait, lookLater)
	}
	return nil
}

// startSpread is how long waiting for other nodes to start deserves no warning.
const startSpread = 30 * time.Second

func (n *Node) tryBegin(ctx context.Context, tries int) (done bool, err error) {
	all := n.greetUntil(ctx, n.cfg.Join, admitsNodes)
	for i, g := range all {
		all[i].info.Address = g.address // the name that it advertises may not resolve yet
		if n.cfg.Rejoin && g.info.Cluster != "" {
			n.sawCluster.Store(true)
		}
	}
	infos := answered(all)
	if err := n.namesake(infos); err != nil {
		return false, err
	}
	problem, level := n.describe(all, tries), hclog.Info
	if time.Since(n.started) > startSpread || len(all) == 0 || slices.ContainsFunc(all, func(g greeting) bool { return answers(g.err) }) {
		level = hclog.Warn
	}
	defer func() {
		if !done && err == nil {
			n.problems.setAt(level, "join", problem)
		}
	}()
	for _, info := range infos {
		if info.Cluster == "" || info.State != logstore.Member {
			continue
		}
		accepted, err := n.requestJoin(ctx, info.Address, 0, "")
		if err == nil {
			return true, n.adopt(accepted)
		}
		if final := n.finalRefusal(err, info.Address); final != nil {
			return false, final
		}
		problem = fmt.Sprintf("can't join through %s yet: %v", info.Address, err)
		if codeOf(err) != codeNoQuorum {
			level = hclog.Warn
		}
	}
	if n.cfg.Rejoin && len(infos) < len(all) {
		return false, nil // a silent node may hold the cluster's data
	}
	return n.tryFound(ctx, infos)
}

// namesake refuses to begin where another process has our id.
func (n *Node) namesake(infos []nodeInfo) error {
	for _, info := range infos {
		ours := time.Since(n.started).Milliseconds()
		older := info.Uptime > ours || info.Uptime == ours && info.Nonce < n.nonce
		idle := info.State == logstore.Left || info.State == logstore.Removed
		if info.ID == n.id && (info.State == logstore.Member || older && !idle) {
			return &DuplicateID{ID: n.id, Address: info.Address, Dir: n.cfg.DataDir, Detail: " which is running"}
		}
	}
	return nil
}

// patientTries is how many times a node whose join list answers, or just starts
// as well, tries before it calls it a problem that none of them is in a cluster:
// about 3 s.
const patientTries = 7

// describe says in words why the node is not in a cluster yet, "" while
// that is nothing to worry about.
func (n *Node) describe(all []greeting, tries int) string {
	if len(all) == 0 {
		return fmt.Sprintf("in no cluster yet: the join list names only this node itself (%s); restart it with --join HOST:PORT of another node, or without --join to bootstrap a new cluster",
			strings.Join(n.cfg.Join, ", "))
	}
	var silent []string
	here := 0
	for _, g := range all {
		switch {
		case g.err == nil:
			here++
		case tries >= patientTries || !startsNow(g.err):
			silent = append(silent, g.address+" ("+whySilent(g.err)+")")
		}
	}
	if len(silent) == 0 && tries < patientTries {
		return ""
	}
	text := "in no cluster yet, trying again"
	if len(silent) > 0 {
		text += "; no answer from " + strings.Join(silent, ", ")
	}
	switch {
	case n.sawCluster.Load():
		text += "; a cluster answered earlier, so this node will not bootstrap another"
	case n.cfg.Rejoin && n.cfg.BootstrapExpect > 0 && here+1 >= n.cfg.BootstrapExpect && len(silent) > 0:
		text += "; with --rejoin, every --join address must answer before a cluster is bootstrapped"
	case n.cfg.BootstrapExpect > 0:
		text += fmt.Sprintf("; here so far: %d of the %d nodes that --bootstrap-expect waits for", here+1, n.cfg.BootstrapExpect)
	case here > 0:
		text += fmt.Sprintf("; %d of the nodes named answered, none is in a cluster", here)
	}
	for _, g := range all {
		if ours := n.cfg.BootstrapExpect; g.err == nil && g.info.Expect != 0 && ours != 0 && g.info.Expect != ours {
			text += fmt.Sprintf("; node %s has --bootstrap-expect %d and this one %d, and they have to be equal", g.info.ID, g.info.Expect, ours)
		}
	}
	return text + remedyFor(all)
}

// remedyFor says what to do where nodes of the join list gave no answer, ""
// where all did or are about to.
func remedyFor(all []greeting) string {
	var strange, missing []string
	for _, g := range all {
		switch {
		case g.err == nil, startsNow(g.err):
		case answers(g.err):
			strange = append(strange, g.address)
		default:
			missing = append(missing, g.address)
		}
	}
	const other = "restart this node with --join and the peer address (HOST:PORT) of a running member"
	switch {
	case len(strange) == 0 && len(missing) == 0:
		return ""
	case len(strange) == 0:
		return "; start a node there, or " + other
	case len(missing) == 0:
		return "; something listens there: if it is a node, restart one of the two with matching flags, else " + other
	}
	return fmt.Sprintf("; something listens at %s: if it is a node, restart one of the two with matching flags; start a node at %s, or %s",
		strings.Join(strange, ", "), strings.Join(missing, ", "), other)
}

// finalRefusal returns the error that ends a fresh node, nil where trying
// again may help.
func (n *Node) finalRefusal(err error, address string) error {
	switch codeOf(err) {
	case CodeDuplicate:
		if n.cfg.Rejoin {
			return nil
		}
		return &DuplicateID{ID: n.id, Dir: n.cfg.DataDir, Detail: howTaken(err)}
	case CodeVersion, CodeOtherCluster, CodeKeys:
		return fmt.Errorf("node %q, data directory %s: %s refused: %w", n.id, n.cfg.DataDir, address, err)
	}
	return nil
}

// found makes this node the first of a new cluster. Raft itself begins in
// prepareLog, as often as it takes.
func (n *Node) found() error {
	cluster := newUUID()
	n.problems.set("join", "")
	n.log.Info("founding a cluster", "cluster", cluster)
	return n.updateIdentity(func(id *logstore.Identity) {
		id.ClusterID, id.State, id.Incarnation, id.PromisedTo = cluster, logstore.Joining, "1", founding
	})
}

// adopt makes this node one that a cluster has accepted. Old Raft data goes:
// the identity says "left" in between, which needs none.
func (n *Node) adopt(a joinReply) error {
	if n.Identity().State != logstore.New {
		err := n.updateIdentity(func(id *logstore.Identity) { id.State, id.VoteTerm, id.CommitIndex = logstore.Left, 0, 0 })
		if err != nil {
			return err
		}
	}
	if err := n.wipe(); err != nil {
		return fmt.Errorf("clear data directory %s: %w", n.cfg.DataDir, err)
	}
	n.mayRejoin.Store(false)
	n.book.Told(a.Addresses)
	n.problems.set("join", "")
	n.problems.set("idle", "")
	n.log.Info("accepted by a cluster", "cluster", a.Cluster, "incarnation", a.Incarnation)
	return n.updateIdentity(func(id *logstore.Identity) {
		*id = logstore.Identity{
			ClusterID: a.Cluster, NodeID: n.id, State: logstore.Joining,
			Incarnation: strconv.FormatUint(a.Incarnation, 10),
		}
	})
}

// enrol has the leader add a joining node to the group, until it is in.
func (h *half) enrol(ctx context.Context) {
	n := h.n
	defer n.problems.set("join", "") // a request may fail after the node has become a member
	wait := lookSoon
	for id := n.Identity(); id.State == logstore.Joining && id.PromisedTo != founding; id = n.Identity() {
		_, err := n.requestEntry(ctx, incarnationOf(id))
		if ctx.Err() != nil {
			return
		}
		if codeOf(err) == CodeDuplicate {
			n.end(&DuplicateID{ID: n.id, Dir: n.cfg.DataDir, Detail: howTaken(err), Bound: true})
			return
		}
		if err != nil {
			n.problems.set("join", "cannot join the cluster yet: "+err.Error())
		} else {
			n.problems.set("join", "")
		}
		changed := n.poke.Next()
		if n.Identity().State != logstore.Joining {
			return
		}
		if !wake.After(ctx, wait, changed) {
			return
		}
		wait = min(2*wait, lookLater)
	}
}

// requestEntry asks the nodes that answer a hello, in turn, until one has it done.
func (n *Node) requestEntry(ctx context.Context, incarnation uint64) (reply joinReply, err error) {
	err = errors.New("no member's address is known")
	for _, g := range n.greetUntil(ctx, n.places(n.cfg.Join), func(info nodeInfo) bool { return admitsNodes(info) && info.Cluster == n.clusterID() }) {
		if g.err != nil {
			err = g.err
			continue
		}
		if reply, err = n.requestJoin(ctx, g.address, incarnation, n.clusterID()); err == nil {
			n.book.Told(reply.Addresses)
			break
		}
		if codeOf(err) == CodeDuplicate {
			break
		}
	}
	return reply, err
}

// idle waits, without Raft, for an order to join or the next attempt to rejoin.
func (n *Node) idle(ctx context.Context) error {
	n.problems.set("idle", n.errOutOfService().Error())
	var retry <-chan time.Time
	if n.mayRejoin.Load() {
		if done, err := n.tryRejoin(ctx); done {
			return err
		}
		retry = time.After(lookLater)
	}
	select {
	case <-retry:
		return nil
	case j := <-n.joins:
		err := n.adopt(j.accepted)
		j.done <- err
		return err
	case err := <-n.fatal:
		return err
	case <-ctx.Done():
		return nil
	}
}
