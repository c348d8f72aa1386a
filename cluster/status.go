package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/finding"
	"floe/cluster/internal/advice"
	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/membership"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
)

// MemberInfo is one node as [Node.Members] lists it.
type MemberInfo struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	// Role is leader, follower, candidate, non-voter, joining, unreachable, left or removed.
	Role        string `json:"role"`
	Voter       bool   `json:"voter"`
	Version     string `json:"version"`
	Incarnation uint64 `json:"incarnation"`
	// Applied is the node's applied index, or 0 if it is unknown.
	Applied  uint64 `json:"applied_index"`
	Draining bool   `json:"draining,omitempty"`
	// TooOld is set if the node's release does not support the cluster's version.
	TooOld bool `json:"-"`
}

// Members polls all nodes of the cluster concurrently and lists them, sorted by id. It needs no leader, and takes at
// most a second.
func (n *Node) Members(ctx context.Context) []MemberInfo {
	members, _ := n.pollMembers(ctx)
	return members
}

// pollMembers is like Members, but also returns the errors of the nodes that did not respond.
func (n *Node) pollMembers(ctx context.Context) (members []MemberInfo, failed map[string]error) {
	view := n.state.View()
	all := map[string]MemberInfo{}
	for _, m := range view.Members {
		all[m.ID] = MemberInfo{
			ID: m.ID, Address: m.Address("peer"), Role: "joining", Version: m.Program, Incarnation: m.Incarnation,
		}
	}
	for _, s := range view.Servers {
		m := all[s.ID]
		m.ID, m.Voter, m.Role = s.ID, s.Voter, "unreachable"
		all[s.ID] = m
	}
	if _, ok := all[n.ID()]; !ok {
		all[n.ID()] = MemberInfo{ID: n.ID(), Incarnation: n.life.Incarnation()}
	}
	const perNode = 4 * time.Millisecond // most connections have to be opened first
	limit := min(n.self.PollTimeout+time.Duration(len(all))*perNode, time.Second)
	hellos, failed := rpc.Gather(ctx, limit, slices.Collect(maps.Keys(all)), n.peers.HelloTo)
	var leaderTerm uint64
	for _, h := range hellos {
		if h.Role == "leader" {
			leaderTerm = max(leaderTerm, h.Term)
		}
	}
	for id, m := range all {
		if address, ok := n.PeerAddress(id); ok {
			m.Address = address
		}
		if h, ok := hellos[id]; ok {
			m.Role, m.Version, m.Address = h.Role, h.Program, h.Address
			if h.Role == "leader" && h.Term < leaderTerm { // deposed, but unaware of it
				m.Role = "follower"
			}
			m.Applied, m.Draining, m.Incarnation = h.Applied, h.Draining, h.Incarnation
			m.TooOld = h.Supports < max(view.Version, fsm.OldestPeer)
			m.Voter = m.Voter && !h.Idle() // the local view may predate the node's removal
		}
		all[id] = m
	}
	return slices.SortedFunc(maps.Values(all), func(a, b MemberInfo) int { return cmp.Compare(a.ID, b.ID) }), failed
}

// hello describes this node to other nodes.
func (n *Node) hello() discovery.Hello {
	id := n.Identity()
	leader, term := n.Reign()
	if leader != n.LeaderID() { // Raft knows the leader, but the rest of this node does not yet
		leader = ""
	}
	cannotStore := n.checkStoring() // also measures the free space for Full
	h := discovery.Hello{
		ID: n.ID(), Nonce: n.self.Nonce, Cluster: id.ClusterID, State: id.State,
		Incarnation: lifecycle.IncarnationOf(id),
		Address:     n.self.Address, Uptime: time.Since(n.self.Started).Milliseconds(), Program: n.cfg.Program,
		Supports: fsm.ProgramVersion, Expect: n.cfg.BootstrapExpect, Draining: n.Draining(), Election: n.self.Election,
		Role: n.role(), Leader: leader, Term: term, Applied: n.state.View().Index, VoteTerm: id.VoteTerm,
		Problems: n.recordedFindings().Problems(), Addresses: n.peers.VoterAddresses(), Marks: n.marks.List(),
		Full: n.health.Space.Full.Load(), Halted: n.state.Halted() != nil, Unverified: !n.peers.Verified(),
		Backup:        n.fromBackup(),
		Kept:          n.joiner.Kept(),
		Survivor:      n.survivor.Report(id.ClusterID),
		WillBootstrap: n.joiner.AwaitsFormerCluster(),
		Withdrawn:     n.state.View().Access.Withdrawn,
	}
	view := n.state.View()
	h.Bootstrapping = view.ClusterID == "" || view.ExpectedVoters > 0
	if cannotStore != nil {
		h.CannotStore = cannotStore.Error()
	}
	if ri := n.instance.Load(); ri != nil && ri.stopBy.Load() != nil {
		h.CannotStore = discovery.Stopping
	}
	if leader == "" {
		h.Electorate = n.peers.Electorate()
	}
	if r := n.raft(); r != nil {
		if v := r.Gate.Visibility.Load(); v != nil {
			h.Slow = v.Slow(time.Now())
		}
	}
	return h
}

// role returns this node's MemberInfo.Role.
func (n *Node) role() string {
	switch state, r, servers := n.Identity().State, n.raft(), raftnet.Applied(n.state.View()); {
	case state == logstore.New:
		return "joining"
	case state != logstore.Member:
		return string(state)
	case r == nil || r.Gate.Isolated.Load():
		return discovery.RoleOutOfService
	case servers.Has(n.ID()) && !servers.IsVoter(n.ID()):
		return "non-voter"
	case r.State() == raft.Leader:
		return "leader"
	case r.State() == raft.Candidate:
		return "candidate"
	}
	return "follower"
}

// Status describes a node and its cluster at one moment.
type Status struct {
	ClusterID    string       `json:"cluster_id"`
	Node         string       `json:"node"`
	Leader       string       `json:"leader"`
	Term         uint64       `json:"term"`
	AppliedIndex uint64       `json:"applied_index"`
	Digest       string       `json:"digest"`
	Version      uint32       `json:"cluster_version"`
	Members      []MemberInfo `json:"members"`
	// Problems lists what is wrong, as human-readable texts.
	Problems []string `json:"problems"`
	// Findings holds the same problems with their codes.
	Findings finding.List `json:"-"`
}

// Status returns the status of this node, and polls the others for theirs.
func (n *Node) Status(ctx context.Context) Status {
	view := n.state.View()
	members, failed := n.pollMembers(ctx)
	leader, term := n.Reign()
	s := Status{
		ClusterID: lifecycle.ClusterUUID(n.life.Cluster()), Node: n.ID(), Leader: leader, Term: term,
		AppliedIndex: view.Index, Digest: view.Digest().String(), Version: view.Version,
		Members: members, Findings: n.Findings(),
	}
	for _, m := range s.Members {
		if m.TooOld {
			s.Findings.Add(finding.Node, fmt.Sprintf("node %s runs floe %s, which is too old to follow this cluster; "+
				"restart it on this release", m.ID, m.Version))
		}
		if m.Role == "unreachable" {
			text := "node " + m.ID + " can't be reached"
			if err := failed[m.ID]; err != nil {
				text += " at " + m.Address + ": " + rpc.Explain(err)
			}
			if n.cfg.RewordProblem != nil {
				text = n.cfg.RewordProblem(text)
			}
			s.Findings.Add(finding.Node, text)
		}
	}
	s.Problems = append([]string{}, s.Findings.Problems()...)
	return s
}

// Problems returns human-readable descriptions of what is wrong with this node. It contacts no other node.
func (n *Node) Problems() []string {
	return append([]string{}, n.Findings().Problems()...) // an empty list must not become null in JSON
}

// Findings returns the texts of [Node.Problems] with their codes.
func (n *Node) Findings() finding.List {
	all := n.recordedFindings()
	if err := cmp.Or(n.checkFollowing(), n.peers.Pace.Slow()); err != nil && len(all) == 0 {
		all.Add(finding.Node, "not ready: "+err.Error())
	}
	all.Add(finding.Membership, n.shrinkProblems()...)
	all.Add(finding.Membership, n.restoreProblems()...)
	return all
}

// recordedFindings returns the problems that the background loops have set, sorted by key.
func (n *Node) recordedFindings() finding.List {
	impaired, found := n.impairment(), n.problems.Findings()
	if n.LeaderID() != "" { // elected since the problem was set
		delete(found, "leader")
	} else if found["leader"].Text != "" && impaired != nil {
		found["leader"] = finding.Finding{Code: finding.Node, Text: "no leader here: " + impaired.Reason}
	}
	if text := n.peers.DisplacedMajority(); text != "" {
		found["displaced"] = finding.Finding{Code: finding.Membership, Text: text}
	}
	if text := n.joiner.RivalProblem(); text != "" {
		found["rival"] = finding.Finding{Code: finding.Membership, Text: text}
	}
	if text := n.survivorProblem(); text != "" {
		found["survivor"] = finding.Finding{Code: finding.Membership, Text: text}
	}
	if text := n.heldVersionProblem(); text != "" {
		found["version"] = finding.Finding{Code: finding.Membership, Text: text}
	}
	var all finding.List
	for _, key := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[key])
	}
	return all
}

// Ready returns nil if this node can store a change (see [Node.CanStore]), is neither slow nor draining, and its
// cluster has bootstrapped. Otherwise it returns a human-readable reason.
func (n *Node) Ready() error {
	if n.Draining() {
		return errors.New("draining")
	}
	return cmp.Or(n.checkFollowing(), n.peers.Pace.Slow())
}

// checkFollowing is like Ready, but ignores whether the node is slow or draining.
func (n *Node) checkFollowing() error {
	return cmp.Or(n.checkStoring(), membership.CheckBootstrapped(n.state.View()))
}

// CanStore returns nil if the node with that id, which may be this one, can store a change now: it responds, is a
// member that keeps up with a leader, has a working disk with space, and is not stopping. A node that is slow or draining
// can. Otherwise CanStore returns a human-readable reason.
func (n *Node) CanStore(ctx context.Context, id string) error {
	h, err := n.peers.HelloTo(ctx, id)
	if err != nil {
		return publicError(err)
	}
	return h.CanStore()
}

// checkStoring is CanStore for this node, apart from a stop. Other nodes get its result in hellos.
func (n *Node) checkStoring() error {
	ri := n.instance.Load()
	if ri == nil {
		return n.errNoRaft()
	}
	if err := n.health.ReplicaFault(); err != nil {
		return err
	}
	switch leader := n.LeaderID(); {
	case !n.life.State().IsMember():
		return errors.New("not a member yet; " + advice.CheckAddress(n.self.Address))
	case leader == "":
		if q := n.impairment(); q != nil {
			return errors.New("no leader here: " + q.Reason)
		}
		return errors.New("no leader")
	case !ri.caughtUp.Load():
		if view := n.state.View(); awaitsRaise(view) {
			return errors.New(cmp.Or(n.heldVersionProblem(), describeRaise(view)))
		}
		return fmt.Errorf("catching up with leader %s", leader)
	case ri.raft.State() != raft.Leader:
		if err := ri.raft.Gate.Progress.Lag(time.Now(), ri.raft.AppliedIndex()); err != nil {
			return fmt.Errorf("catching up with leader %s: %w", leader, err)
		}
	}
	return nil
}

// Alive reports whether gossip considers a node alive; without gossip, all nodes are. It contacts no node, so a failure
// shows only after some seconds.
func (n *Node) Alive(id string) bool {
	ri := n.instance.Load()
	if id == n.ID() || ri == nil {
		return true
	}
	g := ri.gossip.Load()
	return g == nil || g.Alive(id)
}

// Uptime returns how long the process of a member has been running.
func (n *Node) Uptime(ctx context.Context, id string) (time.Duration, error) {
	hello, err := n.peers.HelloTo(ctx, id)
	return time.Duration(hello.Uptime) * time.Millisecond, publicError(err)
}

// LeaderID returns the id of the leader that this node knows, or "".
func (n *Node) LeaderID() string { return n.leaders.ID() }

// LeaderChanged returns a channel that is closed at the next change of LeaderID. Call it before LeaderID.
func (n *Node) LeaderChanged() <-chan struct{} { return n.leaders.Changed.Next() }

// IsLeader reports whether this node is the leader. The result may be out of date by the time it is returned.
func (n *Node) IsLeader() bool {
	r := n.raft()
	return r != nil && r.Leads()
}

// Term returns this node's Raft term, or 0 if Raft is not running.
func (n *Node) Term() uint64 {
	if r := n.raft(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// Reign returns [Node.Term] together with the leader of exactly that term, which is "" if this node knows none.
func (n *Node) Reign() (leader string, term uint64) {
	if r := n.raft(); r != nil {
		return r.Gate.Reign()
	}
	return "", 0
}

// MayRejoin reports whether this process would join its cluster again by itself if it is no member; see Config.Rejoin.
func (n *Node) MayRejoin() bool { return n.life.MayRejoin() }

// LastContact returns how long ago this node heard from a leader, and whether it ever has. On the leader it is 0.
func (n *Node) LastContact() (time.Duration, bool) {
	if r := n.raft(); r != nil {
		if r.State() == raft.Leader {
			return 0, true
		}
		if at := r.LastContact(); !at.IsZero() {
			return time.Since(at), true
		}
	}
	if at := n.formerContact.Load(); at != nil {
		return time.Since(*at), true
	}
	return 0, false
}

// Figures holds the metrics of a node's Raft instance, storage and gossip. The fields for a component that is not
// running are zero.
type Figures struct {
	// State is follower, candidate, leader or stopped.
	State string
	// Term is the Raft term. LastIndex, CommitIndex, AppliedIndex and SnapshotIndex identify the last entry that is in
	// the log, known to be committed, applied, and covered by a snapshot, respectively.
	Term, LastIndex, CommitIndex, AppliedIndex, SnapshotIndex uint64
	// Sizes holds the statistics of the log's database.
	logstore.Sizes
	// Stalled is how long the oldest disk operation has been running.
	Stalled time.Duration
	// Failed reports whether the storage is out of service.
	Failed bool
	// Free is the number of free bytes on the data directory's file system. Reserve is how many of them are kept for
	// writes that must not fail.
	Free, Reserve uint64
	// Full reports whether changes are refused for lack of space.
	Full bool
	// Differs reports whether the state was found to differ from that of the other nodes.
	Differs bool
	// Alive is the number of nodes that gossip considers alive, including this one.
	Alive int
	// Nodes maps the id of each member to whether gossip considers it alive.
	Nodes map[string]bool
	// GossipHealth is memberlist's health score: 0 if this node hears the others in time, and up to 8 if not.
	GossipHealth int
}

// Figures returns this node's metrics. It contacts no other node, and does not wait for the disk while Raft runs.
func (n *Node) Figures() Figures {
	space := n.health.Space
	f := Figures{
		State: "stopped", Nodes: map[string]bool{}, Differs: n.health.Diverged(),
		Free: space.Free.Load(), Reserve: space.Reserve.Load(), Full: space.Full.Load(),
	}
	for _, m := range n.state.View().Members {
		f.Nodes[m.ID] = n.Alive(m.ID)
	}
	if d := n.dir.Disk(); d != nil {
		f.Stalled, f.Failed = d.Health.Stalled(), d.Health.Err() != nil
		if sizes, err := d.Store.Sizes(); err == nil {
			f.Sizes = sizes
		}
	}
	if ri := n.instance.Load(); ri != nil {
		r := ri.raft
		f.State, f.Term = strings.ToLower(r.State().String()), r.CurrentTerm()
		f.LastIndex, f.CommitIndex, f.AppliedIndex = r.LastIndex(), r.CommitIndex(), r.AppliedIndex()
		f.SnapshotIndex, _ = strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64) // Raft has no accessor for it
		if g := ri.gossip.Load(); g != nil {
			f.Alive, f.GossipHealth = g.Health()
		}
	}
	return f
}
