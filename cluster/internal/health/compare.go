package health

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/replica"
	"floe/cluster/wake"
)

const (
	compareInterval = 5 * time.Second
	// lagLimit is how long a node may lack a change before that is reported as a problem.
	lagLimit = 30 * time.Second
)

// CompareStates periodically compares this node's state digests with those of the voters, and reports nodes that lag.
// It runs until ctx is done, or returns true if the local state differs from the majority's. The caller must then stop
// Raft, so that the node neither leads with a wrong state nor takes a snapshot of it.
func (m *Monitor) CompareStates(ctx context.Context, r *raftnet.Raft, marks *replica.Marks,
	peers *discovery.Service) bool {
	var lag lagTracker
	var previous uint64 // the index at the last round
	defer m.Problems.Set("behind", "")
	for wake.After(ctx, compareInterval) {
		changed := m.State.Changed()
		view := m.State.View()
		var ids []string // the voters, this node and, on the leader, the non-voters that lag
		for _, s := range view.Servers {
			if seen, _ := peers.Witness.Of(s.ID); s.Voter || s.ID == m.ID || r.Leads() && seen.Index < previous {
				ids = append(ids, s.ID)
			}
		}
		hellos := peers.Poll(ctx, ids...)
		m.compareDigests(marks.List(), hellos, r.Servers().Voters())
		if m.Diverged() {
			return true
		}
		applied := map[string]uint64{}
		for id, h := range hellos {
			applied[id] = h.Applied
		}
		behind, lagging := lag.observe(time.Now(), applied)
		m.Problems.Set("behind", describeBehind(behind))
		if !lagging && len(hellos) == len(ids) && view.Index == previous {
			wake.On(ctx, changed)
		}
		previous = view.Index
	}
	return false
}

func (m *Monitor) compareDigests(own []replica.Mark, hellos map[string]discovery.Hello, voters []string) {
	others := map[string][]replica.Mark{}
	for id, h := range hellos {
		if id != m.ID && !h.Halted { // a halted state says nothing about the others
			others[id] = h.Marks
		}
	}
	d := replica.Differs(own, others, m.ID, voters)
	if d == nil {
		m.Problems.Set("digest", "")
		return
	}
	m.Problems.Set("digest", fmt.Sprintf("node %s, data directory %s: %s", m.ID, m.Dir, d))
	if d.Wrong {
		m.diverged.Store(d)
	}
}

func describeBehind(ids []string) string {
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf("can't catch up, more than %v behind: node %s", lagLimit, strings.Join(ids, ", node "))
}

// lagTracker finds the nodes that have lagged for lagLimit, and lack an entry which another node had applied that long
// ago. A node that has just joined or returned lacks such entries too, but has had no time to catch up.
type lagTracker struct {
	// samples are sorted by time. Only the first can be older than lagLimit.
	samples []lagSample
	// since holds the nodes that lagged at the last observation, and from when they have at every one.
	since map[string]time.Time
}

// lagSample is the highest applied index of any node at one time.
type lagSample struct {
	at    time.Time
	index uint64
}

// observe records the nodes' applied indexes and returns the sorted ids of those that exceed lagLimit. lagging reports
// whether any node lags at all.
func (l *lagTracker) observe(now time.Time, applied map[string]uint64) (behind []string, lagging bool) {
	highest := uint64(0)
	for _, index := range applied {
		highest = max(highest, index)
	}
	l.samples = append(l.samples, lagSample{now, highest})
	for len(l.samples) > 1 && now.Sub(l.samples[1].at) >= lagLimit {
		l.samples = l.samples[1:]
	}
	since := map[string]time.Time{}
	for _, id := range slices.Sorted(maps.Keys(applied)) {
		if applied[id] == highest {
			continue
		}
		since[id] = cmp.Or(l.since[id], now)
		if now.Sub(since[id]) >= lagLimit && applied[id] < l.samples[0].index {
			behind = append(behind, id)
		}
	}
	l.since = since
	return behind, len(since) > 0
}
