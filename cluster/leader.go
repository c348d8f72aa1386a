package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/raftnet"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
)

// quiet is how long nothing has to change before the leader adds a barrier:
// a commit index reaches the disks with the next entry only.
const quiet = time.Second

// promoteLag is how many entries a joiner may be behind when it gets its vote:
// under load it is never at the leader's last one.
const promoteLag = 64

// lead does what only the leader does, while this node is the leader.
func (h *half) lead(ctx context.Context) {
	var l leadership
	defer h.n.problems.set("promotion", "")
	for ctx.Err() == nil {
		changed, role := h.n.state.Changed(), h.roleChanged.Next()
		if h.raft.State() != raft.Leader {
			h.n.problems.set("promotion", "")
			wake.On(ctx, role)
			continue
		}
		var again <-chan time.Time
		if !h.settle(ctx) || l.duties(ctx, h) {
			again = time.After(min(h.n.cfg.Timing.Election, quiet/4))
		}
		select {
		case <-changed:
			wake.After(ctx, 10*time.Millisecond) // many changes, one look
		case <-role:
		case <-again:
		case <-ctx.Done():
		}
	}
}

// settle makes sure that everything of former terms is applied.
func (h *half) settle(ctx context.Context) bool {
	term := h.raft.CurrentTerm()
	if h.ready.Load() == term { // readIndex relies on one barrier per term
		return h.leads()
	}
	barrier, err := h.await(ctx, func() raft.Future { return h.raft.Barrier(DefaultTimeout) })
	if err != nil || h.raft.CurrentTerm() != term || h.raft.State() != raft.Leader {
		return false
	}
	h.settled.Store(barrier.(raft.IndexFuture).Index())
	h.ready.Store(term)
	h.n.log.Info("leading", "term", term)
	h.n.poke.Fire()
	return true
}

// leadership is what a leader remembers between two looks.
type leadership struct {
	barrier uint64 // index of the last barrier proposed
	asked   time.Time
}

// duties does one round of the leader's work, and reports whether some is left.
func (l *leadership) duties(ctx context.Context, h *half) (left bool) {
	view := h.n.View()
	if view.ClusterID == "" {
		h.nameCluster(ctx)
		return true
	}
	left = l.addBarrier(ctx, h)
	if time.Since(l.asked) < h.n.cfg.Timing.Election/4 {
		return true
	}
	l.asked = time.Now()
	unfenced := h.fenceVoters(ctx, view)
	joiners := h.promote(ctx, view)
	h.raiseVersion(ctx, view)
	return left || unfenced || joiners || view.Version < fsm.ProgramVersion
}

// nameCluster is the first command of a new cluster.
func (h *half) nameCluster(ctx context.Context) {
	if _, err := h.n.Propose(ctx, h.n.initCommand(), "node "+h.n.id); err != nil && !errors.Is(err, fsm.ErrInitialised) && ctx.Err() == nil {
		h.n.log.Warn("cluster not initialized yet", "error", err)
	}
}

// addBarrier proposes a barrier once it has been quiet, and reports whether one
// was outstanding. A new leader does not wait: hints need an entry of its term.
func (l *leadership) addBarrier(ctx context.Context, h *half) (outstanding bool) {
	last := h.replica.Latest.Load()
	if last == nil || last.Index <= l.barrier {
		return false
	}
	if time.Since(last.At) >= quiet || last.Term < h.ready.Load() && len(h.servers()) > 1 {
		if r, err := h.n.Propose(ctx, fsm.Barrier{}, "node "+h.n.id); err == nil {
			l.barrier = r.Index
		}
	}
	return true
}

// promote gives their vote to joiners that have caught up, and reports whether
// there were any joiners.
func (h *half) promote(ctx context.Context, view *fsm.View) (joiners bool) {
	problem := ""
	defer func() { h.n.problems.set("promotion", problem) }()
	for _, s := range view.Servers {
		if member, known := view.Member(s.ID); s.Voter || !known || member.NonVoter {
			continue
		}
		if dead := h.deadWeight(); dead != nil {
			problem = fmt.Sprintf("new nodes are not promoted while the voters %s don't answer: start them, or floe remove those that are permanently gone", strings.Join(dead, ", "))
			return true
		}
		select {
		case h.voting <- struct{}{}:
		default:
			return true // a node is being removed, this one maybe; the next round sees
		}
		h.promoteOne(ctx, s.ID)
		<-h.voting
		joiners = true
	}
	return joiners
}

// deadWeight returns the voters that answer no heartbeats, where they are
// several and so many that with one more voter the majority would hang on the
// newcomer: nodes that join and die, one after the other, would take it away.
// A single one holds nobody back, so that its successor may come before it goes.
func (h *half) deadWeight() (dead []string) {
	voters := len(h.voters())
	for _, id := range h.voters() {
		if h.trans.Lost(id) {
			dead = append(dead, id)
		}
	}
	if len(dead) < 2 || voters-len(dead) > (voters+1)/2 {
		return nil
	}
	return dead
}

// promoteOne gives one joiner its vote, if it has none, has caught up and is
// in the group still: no removal is under way.
func (h *half) promoteOne(ctx context.Context, id string) {
	view := h.n.View()
	member, known := view.Member(id)
	info, ok := h.n.askAround(ctx, []string{id})[id]
	caughtUp := ok && info.Applied > 0 && info.Applied+promoteLag >= view.Index
	if !known || !caughtUp || info.Unproven || info.Incarnation != member.Incarnation || info.Supports < view.Version {
		return
	}
	if voter, found := h.suffrage(id); voter || !found || !h.leads() {
		return
	}
	err := h.change(ctx, func(timeout time.Duration) raft.IndexFuture {
		return h.raft.AddVoter(raft.ServerID(id), addressFor(view, member), 0, timeout)
	})
	if err != nil {
		h.n.log.Warn("node not promoted", "node", id, "error", err)
		return
	}
	h.n.log.Info("node promoted to voter", "node", id)
}

// raiseVersion raises the cluster version to what every voter and every node
// that can be reached supports.
func (h *half) raiseVersion(ctx context.Context, view *fsm.View) {
	if view.Version >= fsm.ProgramVersion {
		return
	}
	if h.n.foundersVersion.Load() != 0 && len(view.Servers) < h.n.cfg.BootstrapExpect {
		return // a node with an older binary has yet to join
	}
	h.n.foundersVersion.Store(0)
	for _, s := range view.Servers { // ask nobody while the outcome is clear
		m, known := view.Member(s.ID)
		if follows := h.trans.Follows(s.ID); s.Voter && !follows || follows && known && m.Supports <= view.Version {
			return
		}
	}
	infos := h.n.askAround(ctx, serverNames(view))
	lowest := uint32(fsm.ProgramVersion)
	for _, s := range view.Servers {
		info, ok := infos[s.ID]
		if !ok && s.Voter {
			return
		}
		if ok {
			lowest = min(lowest, info.Supports)
		}
	}
	if lowest > view.Version {
		if _, err := h.n.Propose(ctx, fsm.RaiseVersion{Version: lowest}, "node "+h.n.id); err != nil {
			h.n.log.Warn("cluster version not raised", "version", lowest, "error", err)
		}
	}
}

// announce tells the cluster about this node whenever what the state says of
// it is not the truth.
func (h *half) announce(ctx context.Context) {
	n := h.n
	wait := 2 * lookSoon
	for ctx.Err() == nil {
		changed, poked, leader := h.regrouped.Next(), n.poke.Next(), n.leaders.Changed.Next()
		view := n.View()
		stored, _ := view.Member(n.id)
		truth := n.member()
		retry := never
		if view.ClusterID != "" && inServers(view, n.id) && n.LeaderID() != "" && !stored.Equal(truth) {
			retry = wait
			wait = min(2*wait, lookLater)
			if _, err := n.Propose(ctx, fsm.SetMember{Member: truth}, "node "+n.id); err == nil {
				wait = 2 * lookSoon
			} else if errors.Is(err, fsm.ErrStale) {
				h.askBelonging(ctx)
			}
		}
		wake.After(ctx, retry, changed, poked, leader)
	}
}

// watchState follows the group as the state shows it: addresses, and whether
// this node is in it.
func (h *half) watchState(ctx context.Context) {
	n := h.n
	var members []fsm.Member
	var servers []fsm.Server
	cluster, in := "", false
	for {
		changed := n.Changed()
		view := n.View()
		if !identical(view.Members, members) || !identical(view.Servers, servers) || view.ClusterID != cluster {
			members, servers, cluster, in = view.Members, view.Servers, view.ClusterID, inServers(view, n.id)
			n.noteMembers()
			h.regrouped.Fire()
		}
		id := n.Identity()
		switch {
		case id.State == logstore.Joining && in && view.ClusterID == clusterOf(id.ClusterID):
			h.becomeMember(view.Index)
		case id.State == logstore.Member && len(view.Servers) > 0 && !in:
			h.askBelonging(ctx)
		}
		if !wake.On(ctx, changed) {
			return
		}
	}
}

func (h *half) becomeMember(index uint64) {
	err := h.n.updateIdentity(func(id *logstore.Identity) { id.State, id.PromisedTo, id.CommitIndex = logstore.Member, "", index })
	if err != nil {
		h.n.end(err)
		return
	}
	h.n.log.Info("member of the cluster", "cluster", h.n.clusterID(), "index", index)
	h.n.poke.Fire()
}

// hint sends hints whenever this node leads.
func (h *half) hint(ctx context.Context) {
	for ctx.Err() == nil {
		changed := h.roleChanged.Next()
		if term := h.raft.CurrentTerm(); h.trans.LeadsIn(term) {
			h.hintDuring(ctx, term)
		}
		wake.On(ctx, changed)
	}
}

// hintDuring maintains the visibility of one term.
func (h *half) hintDuring(ctx context.Context, term uint64) {
	patience := raftnet.Patience(h.n.cfg.Timing.Election)
	h.n.pace.hear(h.n.cfg.Timing.Election, 0) // a leader follows its own timing
	v := raftnet.NewVisibility(term, patience)
	defer v.End()
	track := func(ids []string, since time.Time) {
		for _, f := range v.Track(except(ids, h.n.id), since) {
			h.wg.Go(func() { h.trans.HintFollower(v, f) })
		}
	}
	// Silence counts from the end of the last leadership, so a leader that went
	// silent is not waited for in full again after the election. Every node has
	// half an election timeout to answer the new leader.
	servers := h.n.View().Servers
	track(serverIDs(h.servers()), later(h.trans.Progress.LastHeard(), time.Now().Add(h.n.cfg.Timing.Election/2-patience)))
	h.trans.Visibility.Store(v)
	timer := time.NewTimer(patience)
	defer timer.Stop()
	var reported time.Time
	for changed := h.roleChanged.Next(); h.trans.LeadsIn(term); {
		if time.Since(reported) >= patience {
			for id := range v.Slow(time.Now()) {
				reported = time.Now()
				h.wg.Go(func() { h.n.askAround(ctx, []string{id}) }) // the hello tells it
			}
		}
		last := h.replica.Latest.Load()
		if now := h.n.View().Servers; !slices.Equal(now, servers) {
			servers = now
			track(serverIDs(h.servers()), time.Now())
		}
		if last != nil && last.Term == term {
			v.Committed(last.Index, time.Now())
		}
		timer.Reset(v.Advance(time.Now()))
		select {
		case <-h.replica.Nudge:
		case <-v.Wake:
		case <-timer.C:
		case <-changed:
			changed = h.roleChanged.Next()
		case <-ctx.Done():
			return
		}
	}
}
