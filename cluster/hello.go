package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"floe/cluster/internal/peers"
	"floe/cluster/internal/replica"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

// nodeInfo is what nodes tell of themselves in a hello, both ways.
type nodeInfo struct {
	ID          string         `json:"id"`
	Nonce       string         `json:"nonce"`
	Cluster     string         `json:"cluster,omitempty"`
	State       logstore.Phase `json:"state"`
	Incarnation uint64         `json:"incarnation"`
	Address     string         `json:"address"`
	Uptime      int64          `json:"uptime_ms"`
	Program     string         `json:"program,omitempty"`
	Supports    uint32         `json:"supports"`
	Expect      int            `json:"expect,omitempty"`
	Draining    bool           `json:"draining,omitempty"`
	Role        string         `json:"role"`
	Leader      string         `json:"leader,omitempty"`
	Term        uint64         `json:"term,omitempty"`
	Applied     uint64         `json:"applied"`
	// Full says that it has no room for changes, Halted that it stopped applying.
	Full     bool     `json:"full,omitempty"`
	Halted   bool     `json:"halted,omitempty"`
	Unproven bool     `json:"unproven,omitempty"` // nobody vouched for it yet
	VoteTerm uint64   `json:"vote_term,omitempty"`
	Problems []string `json:"problems,omitempty"`
	// Seen is what the sender knows of the node that it answers.
	Seen *logstore.Sight `json:"seen,omitempty"`
	// Admitted is the newest incarnation of the node that it answers which the sender knows the cluster to have admitted.
	Admitted uint64 `json:"admitted,omitempty"`
	// Election is the sender's election timeout.
	Election time.Duration `json:"election_ns,omitempty"`
	// Slow holds, if the sender leads, the followers that delay every change and by how much.
	Slow map[string]time.Duration `json:"slow_ns,omitempty"`
	// Marks are digests of the sender's state at some indexes.
	Marks     []replica.Mark    `json:"marks,omitempty"`
	Addresses map[string]string `json:"addresses,omitempty"` // of itself and the voters
}

func (n *Node) info() nodeInfo {
	id := n.Identity()
	leader, term := n.Reign()
	if leader != n.LeaderID() { // Raft knows it, the rest of this node not yet
		leader = ""
	}
	return nodeInfo{
		ID: n.id, Nonce: n.nonce, Cluster: id.ClusterID, State: id.State, Incarnation: incarnationOf(id),
		Address: n.cfg.Network.Address, Uptime: time.Since(n.started).Milliseconds(), Program: n.cfg.Program,
		Supports: fsm.ProgramVersion, Expect: n.cfg.BootstrapExpect, Draining: n.draining.Load(),
		Role: n.role(), Leader: leader, Term: term, Applied: n.View().Index, Problems: n.listProblems(), Addresses: n.voterAddresses(),
		Full: n.space.Full.Load(), Halted: n.state.Halted() != nil, Unproven: !n.vouched.Load(), VoteTerm: id.VoteTerm, Marks: n.marks.List(),
		Election: n.cfg.Timing.Election, Slow: n.slowFollowers(),
	}
}

// hello answers a hello and learns from it.
func (n *Node) hello(_ context.Context, caller string, from nodeInfo) (nodeInfo, error) {
	if from.ID != caller {
		return nodeInfo{}, refused(codeInvalid, "node %s identifies itself as node %s", caller, from.ID)
	}
	n.learn(from)
	info := n.info()
	if from.Cluster != info.Cluster {
		return info, nil
	}
	info.Admitted = n.newestIncarnation(from.ID)
	if seen, ok := n.witness.Of(from.ID); ok {
		info.Seen = &seen
	}
	return info, nil
}

// answered leaves the greetings that were answered.
func answered(all []greeting) []nodeInfo {
	var out []nodeInfo
	for _, g := range all {
		if g.err == nil {
			out = append(out, g.info)
		}
	}
	return out
}

// learn takes addresses from a node of our cluster.
func (n *Node) learn(from nodeInfo) {
	ours := n.clusterID()
	if from.Nonce == n.nonce || ours == "" || from.Cluster != ours {
		return
	}
	n.checkReplaced(from)
	if from.ID == n.id {
		return // see checkDouble
	}
	admitted := n.newestIncarnation(from.ID)
	if from.Incarnation < admitted {
		return // it was replaced
	}
	if from.Incarnation > admitted && admitted != 0 && from.State == logstore.Joining {
		return // it may have lost a race for the id
	}
	if from.Role == "leader" && from.Term >= n.Term() {
		n.pace.hear(from.Election, from.Slow[n.id])
	}
	if from.State == logstore.Member || from.State == logstore.Joining {
		n.book.Heard(from.ID, from.Address)
	}
	n.book.Told(from.Addresses)
	n.testify(from)
}

// askAround says hello to the nodes of those ids at once, by the address
// book; those who don't answer are missing from the map.
func (n *Node) askAround(ctx context.Context, ids []string) map[string]nodeInfo {
	out, _ := gather(ctx, n.cfg.Timing.askTime(), ids, n.helloTo)
	return out
}

func (n *Node) helloTo(ctx context.Context, id string) (nodeInfo, error) {
	if id == n.id {
		return n.info(), nil
	}
	info, err := askNode[nodeInfo](ctx, n, id, "cluster.hello", n.info())
	if err != nil {
		return info, err
	}
	if info.ID != id || info.Cluster != n.clusterID() {
		return info, fmt.Errorf("node %s of cluster %q answers there", info.ID, info.Cluster)
	}
	n.learn(info)
	if info.Incarnation < n.newestIncarnation(id) {
		return info, errors.New("a replaced incarnation of the node answers there")
	}
	return info, nil
}

// Bounds of the pauses between two rounds of looking for others.
const (
	lookSoon  = 50 * time.Millisecond
	lookLater = 2 * time.Second
	lookCalm  = 30 * time.Second
)

// lookAround says hello in quick rounds while there is no leader, and now and
// then while there is one: so a node that came back elsewhere is found.
func (h *half) lookAround(ctx context.Context) {
	wait, began := lookSoon, time.Now()
	group := fellows{n: h.n}
	defer h.n.problems.set("leader", "")
	for ctx.Err() == nil {
		changed, stirred := h.n.leaders.Changed.Next(), h.n.stirred.Next()
		if voter, _ := h.suffrage(h.n.id); !voter {
			stirred = nil
		}
		places := h.routinePlaces(group.silent)
		if h.n.LeaderID() == "" {
			places = h.n.places(peers.Sample(h.n.cfg.Join, few))
		}
		all := h.n.greetSome(ctx, places, few, func(nodeInfo) bool { return false })
		if ctx.Err() != nil {
			return
		}
		infos, again := answered(all), group.note(all)
		h.n.noteVoters(infos)
		h.n.checkDouble(ctx, infos)
		h.checkOutlived(ctx, infos)
		leader, _, lost := h.n.leaders.Get()
		if leader != "" {
			wait = lookSoon
			h.n.problems.set("leader", "")
			calm := lookCalm
			if again {
				calm = lookLater
			}
			wake.After(ctx, calm, changed, stirred)
			wake.After(ctx, lookSoon, changed) // one round for many arrivals
			continue
		}
		if time.Since(later(lost, began)) > 2*h.n.cfg.Timing.Election {
			h.n.noteLeaderless(infos, time.Since(began))
			h.askBelonging(ctx)
		}
		wake.After(ctx, wait)
		wait = min(2*wait, lookLater)
	}
}

// checkDouble ends this process where another, older one has its id.
func (n *Node) checkDouble(ctx context.Context, infos []nodeInfo) {
	for _, info := range infos {
		other := info.Addresses[n.id]
		if info.ID == n.id {
			other = info.Address
		}
		if other == "" || other == n.cfg.Network.Address || info.Cluster != n.clusterID() {
			continue
		}
		if err := n.doubleAt(ctx, other); err != nil {
			n.end(err)
			return
		}
	}
}

// doubleAt asks at an address whether a process that was there before us
// has our id.
func (n *Node) doubleAt(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Timing.askTime())
	defer cancel()
	info, err := ask[nodeInfo](ctx, n, address, "cluster.hello", n.info())
	if err != nil {
		return nil
	}
	n.checkReplaced(info)
	if !n.isDouble(info) {
		return nil
	}
	return &DuplicateID{ID: n.id, Address: address, Dir: n.cfg.DataDir, Detail: " which is running", Bound: true}
}

// isDouble reports whether another process runs as this very incarnation and started earlier. Between different
// incarnations, age decides nothing: see checkReplaced.
func (n *Node) isDouble(info nodeInfo) bool {
	if info.ID != n.id || info.Nonce == n.nonce || info.Cluster != n.clusterID() || info.Incarnation != incarnationOf(n.Identity()) {
		return false
	}
	if info.State == logstore.Left || info.State == logstore.Removed {
		return false
	}
	ours := time.Since(n.started).Milliseconds()
	return info.Uptime > ours || info.Uptime == ours && info.Nonce < n.nonce
}

// forgetFormerMembers limits the address book to the members while this node
// follows a leader. Without one it may have missed joins, and needs any address.
// It also closes Raft's connections to former members.
func (h *half) forgetFormerMembers(ctx context.Context) {
	n := h.n
	defer n.book.SetMembers(nil)
	for wake.After(ctx, 10*time.Millisecond) { // one look for many changes
		changed, poked, elected := h.regrouped.Next(), n.poke.Next(), n.leaders.Changed.Next()
		var members map[string]bool
		if leader := n.LeaderID(); leader != "" && h.caughtUp.Load() {
			members = map[string]bool{leader: true}
			for _, s := range h.servers() {
				members[string(s.ID)] = true
			}
		}
		n.book.SetMembers(members)
		h.trans.DropFormerMembers()
		wake.On(ctx, changed, poked, elected)
	}
}
