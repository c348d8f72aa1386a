package handover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/transport/http/api"
)

// dismissMethod makes a member forget what a former member has left behind, and reports whether there was anything.
var dismissMethod = peercall.Method[string, bool]{
	Name: "backlog.dismiss", Timeout: 2 * time.Second, DownTimeout: downTime,
}

// harmful reports whether a former member's events may be lost, or will not move without an operator.
func (r *record) harmful() bool {
	stuck := r.Failed || r.State == api.HandoverSilent || time.Since(r.at) > silentAfter
	return r.Unconfirmed > 0 || (stuck && r.Remaining > 0)
}

// Problems describes the events that former members have stranded. Only voters get reports, so any other node's record
// may be outdated.
func (s *Service) Problems() (problems []string) {
	if !slices.Contains(s.config.Cluster.View().Servers, fsm.Server{ID: s.config.Cluster.ID(), Voter: true}) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, r := range s.records {
		if s.isFormer(node) && r.harmful() {
			what := strings.Join(r.report().Warnings(), "; ")
			problems = append(problems, fmt.Sprintf("%s; `floe remove %s --force` gives them up", what, node))
		}
	}
	s.unreported = slices.DeleteFunc(s.unreported, func(node string) bool { return !s.isFormer(node) || s.records[node] != nil })
	for _, node := range s.unreported {
		problems = append(problems, fmt.Sprintf("node %s was removed while it was down, and may hold durable events; "+
			"start it on its data to hand them over; `floe remove %[1]s --force` gives them up", node))
	}
	problems = append(problems, s.recentlyEmptied(true)...)
	slices.Sort(problems)
	return problems
}

// NoteRemoval records that a node was removed while it was down, and that no operator has read a warning of that. If no
// voter has a report of its queues, they may hold durable events.
func (s *Service) NoteRemoval(ctx context.Context, node string) {
	if !s.hasDurablePolicy() || s.hasReported(ctx, node) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unreported = append(s.unreported, node)
}

// lookUpUnreported ends the doubt about each removed node that has reported to a voter, whose status then covers it. A
// removed node reports only to the voters that it knows, and this node may have joined later.
func (s *Service) lookUpUnreported(ctx context.Context) {
	s.mu.Lock()
	nodes := slices.Clone(s.unreported)
	s.mu.Unlock()
	for _, node := range nodes {
		if s.hasReported(ctx, node) {
			s.mu.Lock()
			s.unreported = slices.DeleteFunc(s.unreported, func(id string) bool { return id == node })
			s.mu.Unlock()
		}
	}
}

// hasReported reports whether this node, or a voter that responds, has a report of the given node.
func (s *Service) hasReported(ctx context.Context, node string) bool {
	replies, _ := lookupMethod.Gather(ctx, s.config.Cluster, s.voters(), node)
	return s.latest(node, replies) != nil
}

// emptiedNote is what a node held before it returned without its data. Durable events make it a problem.
type emptiedNote struct {
	node            string
	queued, durable int
}

func (n emptiedNote) String() string {
	return fmt.Sprintf("node %s has returned with an empty directory, and its former one held %s (%d durable)",
		n.node, api.Plural(n.queued, "queued event"), n.durable)
}

// recentlyEmptied returns the notes of the last warningTime, either with or without durable events. s.mu must be held.
func (s *Service) recentlyEmptied(durable bool) (texts []string) {
	maps.DeleteFunc(s.emptied, func(_ emptiedNote, at time.Time) bool { return time.Since(at) > warningTime })
	for note := range s.emptied {
		if (note.durable > 0) == durable {
			texts = append(texts, fmt.Sprintf("%s; %s; this report lasts %.0f minutes, even if the events arrive sooner",
				note, s.remedyForEmptied(note), warningTime.Minutes()))
		}
	}
	return texts
}

// remedyForEmptied says how to deliver the events in a node's former directory. It must be chosen when the status is
// read: the node's first report can arrive before the node has joined again and registered as a replica.
func (s *Service) remedyForEmptied(note emptiedNote) string {
	member, _ := s.config.Cluster.View().Member(note.node)
	switch {
	case s.config.IsReplica(member):
		return "if that is intact, replay any failed events, drain and stop the replica, swap the two directories, and start it, " +
			"with a new join token if it needs one; if it is damaged, run floe salvage on its spool"
	case note.durable > 0:
		return "to recover the durable events, run floe salvage on that directory's spool"
	}
	return "if that is intact, remove the node and start it there to hand them over" // floe salvage reads only durable events
}

// noteEmptied records what a node held before it returned without its data. s.mu must be held.
func (s *Service) noteEmptied(old *record) {
	if !outlastsProcess(old.Handover) {
		return
	}
	note := emptiedNote{node: old.Node, queued: old.Remaining, durable: old.Durable}
	s.emptied[note] = time.Now()
	s.config.Log.Warn("a node has returned without its queued events", "what", note.String(), "remedy", "see floe status")
}

// Dismiss ends the problem about a former member on all voters, and reports whether there was one.
func (s *Service) Dismiss(ctx context.Context, node string) bool {
	replies, _ := dismissMethod.Gather(ctx, s.config.Cluster, s.voters(), node) // the status shows if one was missed
	own := s.forget(node)
	return own || slices.Contains(slices.Collect(maps.Values(replies)), true)
}

func (s *Service) forget(node string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.unreported, node); i >= 0 {
		s.unreported = slices.Delete(s.unreported, i, i+1)
		return true
	}
	r := s.records[node]
	if r == nil || !s.isFormer(node) || !r.harmful() {
		return false
	}
	delete(s.records, node)
	return true
}

// HeldBy describes the events that the given members, which do not respond, had at their last reports.
func (s *Service) HeldBy(ctx context.Context, down []string) []string {
	running := slices.DeleteFunc(s.voters(), func(id string) bool { return slices.Contains(down, id) })
	texts := make([]string, len(down))
	var lookups sync.WaitGroup
	for i, node := range down {
		lookups.Go(func() {
			replies, _ := lookupMethod.Gather(ctx, s.config.Cluster, running, node)
			if r := s.latest(node, replies); r != nil && outlastsProcess(r.Handover) {
				texts[i] = fmt.Sprintf("node %s last reported %s (%d durable); start it on its data to deliver them, "+
					"because a removal while it is down strands them", node, api.Plural(r.Remaining, "queued event"), r.Durable)
			}
		})
	}
	lookups.Wait()
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

// outlastsProcess reports whether a node has events that stay in its directory when it stops.
func outlastsProcess(h api.Handover) bool {
	if h.NoSpool {
		return h.Durable > 0
	}
	return h.Remaining > 0
}
