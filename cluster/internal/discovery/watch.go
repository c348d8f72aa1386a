package discovery

import (
	"context"
	"slices"
	"time"

	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/wake"
)

// Intervals between rounds of hellos. Without a leader they grow from MinInterval to MaxInterval.
const (
	MinInterval  = 50 * time.Millisecond
	MaxInterval  = 2 * time.Second
	IdleInterval = 30 * time.Second
)

// sampleSize is how many non-voters, and how many entries of the join list, a round of hellos contacts. They are drawn
// at random, so repeated rounds reach all of them, while the cost of a round does not grow with the cluster.
const sampleSize = 5

// Watch configures [Service.Watch].
type Watch struct {
	Raft    *raftnet.Raft
	Leaders *raftnet.LeaderWatch
	// Alive reports whether gossip considers a node alive.
	Alive func(id string) bool
	// OnRound receives the responses of every round.
	OnRound func([]Hello)
	// OnJoinProblem, if set, receives after every round what is wrong with the join list, or "".
	OnJoinProblem func(string)
	// OnLeader is called after each round in which this node has a leader. OnNoLeader is called after each round once
	// it has had no leader for two election timeouts.
	OnLeader   func()
	OnNoLeader func(hellos []Hello, raftUptime time.Duration)
}

// Watch sends rounds of hellos until ctx is done: frequently while there is no leader, and rarely otherwise. This finds
// nodes that have restarted at another address.
func (s *Service) Watch(ctx context.Context, w Watch) {
	backoff, began := wake.Backoff{Min: MinInterval, Max: MaxInterval}, time.Now()
	var missed map[string]int
	foreign := foreignJoins{}
	for ctx.Err() == nil {
		elected, liveness := w.Leaders.Changed.Next(), s.LivenessChanged.Next()
		if !w.Raft.Servers().IsVoter(s.ID) {
			liveness = nil
		}
		targets := s.routineTargets(w, missed)
		if w.Leaders.ID() == "" {
			targets = s.SearchTargets(Sample(s.Join, sampleSize))
		}
		probes := s.probeSample(ctx, targets, sampleSize, nil)
		if ctx.Err() != nil {
			return
		}
		var newMiss bool
		missed, newMiss = s.countMisses(missed, probes)
		hellos := Responses(probes)
		s.recordVoterContact(hellos)
		s.checkDuplicates(ctx, hellos)
		w.OnRound(hellos)
		if w.OnJoinProblem != nil {
			w.OnJoinProblem(foreign.update(s.Join, s.Life.Cluster(), targets, probes))
		}
		leader, _, lost := w.Leaders.Get()
		if leader != "" {
			s.votersDownSince.Store(nil) // a node that has just joined may not know yet that its leader is a voter
			backoff.Reset()
			w.OnLeader()
			if newMiss || w.leadsWithoutAMember() {
				wake.After(ctx, MaxInterval, elected, liveness)
			} else {
				w.idle(ctx, elected, liveness)
			}
			wake.After(ctx, MinInterval, elected) // so that several nodes that appear at once cause only one round
			continue
		}
		if min(time.Since(lost), time.Since(began)) > 2*s.Election {
			w.OnNoLeader(hellos, time.Since(began))
		}
		wake.After(ctx, backoff.Next())
	}
}

// idle waits for IdleInterval, or one of the events. A leader stops waiting when it loses a member, because gossip takes
// longer to notice that than an empty node at the member's address waits for a hello.
func (w Watch) idle(ctx context.Context, elected, liveness <-chan struct{}) {
	end := time.After(IdleInterval)
	var check <-chan time.Time
	if w.Raft.Leads() {
		check = time.Tick(MaxInterval / 4)
	}
	for {
		select {
		case <-check:
			if !w.leadsWithoutAMember() {
				continue
			}
		case <-end:
		case <-elected:
		case <-liveness:
		case <-ctx.Done():
		}
		return
	}
}

// leadsWithoutAMember reports whether this node leads and has lost contact with a member. That member may have been
// recovered, which only a hello shows. Until then, this cluster acknowledges changes that it is going to lose. The member
// may also have lost its data, and be about to bootstrap a second cluster.
func (w Watch) leadsWithoutAMember() bool {
	return w.Raft.Leads() && slices.ContainsFunc(w.Raft.Servers().IDs(), w.Raft.Gate.Lost)
}

// SearchTargets returns the addresses at which this node looks for its cluster: the voters, a few other members, and
// the addresses in join. A non-voter includes other members only after the voters have been unresponsive for a while.
// Otherwise every election would make all non-voters connect to each other.
func (s *Service) SearchTargets(join []string) []string {
	ids := s.Voters()
	voters, since := s.Book.Of(ids), s.votersDownSince.Load()
	if len(voters) > 0 && !slices.Contains(ids, s.ID) && (since == nil || time.Since(*since) < 2*MaxInterval) {
		return s.distinct(voters, join)
	}
	others, _ := s.Book.All()
	others = slices.DeleteFunc(others, func(a string) bool { return slices.Contains(voters, a) })
	return s.distinct(voters, Sample(others, sampleSize), join)
}

// routineTargets returns the addresses to contact while there is a leader. A non-voter contacts only the voters. A
// voter also contacts the members that seem to be down, and a sample of the join list.
func (s *Service) routineTargets(w Watch, missed map[string]int) []string {
	ids := w.Raft.Servers().Voters()
	if !slices.Contains(ids, s.ID) {
		return s.distinct(s.Book.Of(ids))
	}
	for _, m := range s.State.View().Servers {
		if missed[m.ID] > 0 || !w.Alive(m.ID) || w.Raft.Leads() && w.Raft.Gate.Lost(m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return s.distinct(s.Book.Of(ids), Sample(s.Join, sampleSize))
}

// distinct concatenates lists of addresses, without duplicates and without this node's own.
func (s *Service) distinct(lists ...[]string) (all []string) {
	for _, address := range slices.Concat(lists...) {
		if address != s.Address && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

func (s *Service) recordVoterContact(hellos []Hello) {
	servers := s.servers()
	if slices.ContainsFunc(hellos, func(h Hello) bool { return h.Serves(s.Life.Cluster()) && servers.IsVoter(h.ID) }) {
		s.votersDownSince.Store(nil)
	} else {
		s.votersDownSince.CompareAndSwap(nil, new(time.Now()))
	}
}

// countMisses counts for each member the consecutive rounds in which it did not respond. It logs a member's second miss
// in a row, and its next response after that. newMiss reports whether some member has just missed for the first time.
func (s *Service) countMisses(before map[string]int, probes []Probe) (missed map[string]int, newMiss bool) {
	responded, failures := map[string]bool{}, map[string]error{}
	for _, p := range probes {
		if p.Err == nil {
			responded[p.Hello.ID] = true
		} else {
			failures[p.Target] = p.Err
		}
	}
	missed = map[string]int{}
	for _, id := range raftnet.Applied(s.State.View()).Without(s.ID).IDs() {
		address, _ := s.Book.Pick(id)
		switch err := failures[address]; {
		case responded[id]:
			if before[id] > 1 {
				s.Log.Info("node is reachable again", "node", id)
			}
		case err == nil: // not probed in this round
			missed[id] = before[id]
		default:
			missed[id] = before[id] + 1
			newMiss = newMiss || before[id] == 0
			if before[id] == 1 {
				s.Log.Warn("node can't be reached", "node", id, "address", address, "reason", rpc.Explain(err))
			}
		}
	}
	return missed, newMiss
}
