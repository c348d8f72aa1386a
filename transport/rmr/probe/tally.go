package probe

import (
	"slices"
	"time"

	"floe/fsm"
)

// report is one node's view of the members.
type report struct {
	// Dead lists the endpoints that do not respond.
	Dead []string `json:"dead"`
	// Known counts the members that have been probed at least twice. Settled is set if that is true of all
	// members.
	Settled bool `json:"settled"`
	Known   int  `json:"known"`
	// Silent lists the receivers of derived routes that would block a sender.
	Silent []string `json:"silent,omitempty"`
}

// unreliable reports whether the reporting node has probed only some members, and finds most of those dead. That
// suggests a failure of the node's own network.
func (r report) unreliable() bool { return !r.Settled && 2*len(r.Dead) > r.Known }

type timedReport struct {
	report
	at time.Time
}

// reportTTL is how long a report stays valid. A new leader also waits this long before it assumes that a node which has
// sent no report does not probe.
const reportTTL = 3 * time.Second

// tally is the leader's collection of reports, from which it decides what to withdraw and restore.
type tally struct {
	since   time.Time // when this node became the leader
	reports map[string]timedReport
}

// complete reports whether every probing node has had time to report. Until then no endpoint is restored.
func (t *tally) complete(now time.Time) bool { return now.Sub(t.since) >= reportTTL }

// minVotes is how many nodes must agree about an endpoint, unless there are fewer nodes.
const minVotes = 2

func votesNeeded(nodes int) int { return max(1, min(minVotes, nodes)) }

// The reasons why no endpoint is withdrawn.
const (
	mostDead = "over half of all endpoints in groups of two and more seem dead: no more of them are withdrawn; " +
		"check the network between floe and the applications"
	singleProber = "only one node probes endpoints, which is not enough to withdraw any: " +
		"start the other nodes with --probe as well"
)

// decide returns the endpoints to withdraw and to restore, based on the reports. nodes is the size of the cluster. If
// withdrawing is not allowed at present, problem gives the reason.
//
//	A node's vote that an endpoint is dead counts at once. Its vote that an endpoint is alive counts only after the node
//
// has probed all members.
func (t *tally) decide(m *members, withdrawn []string, nodes int, now time.Time) (op fsm.SetProbed, problem string) {
	v := t.count(now)
	reports, needed := len(t.reports), votesNeeded(nodes)
	dead, count := map[string]bool{}, 0
	for _, e := range m.endpoints {
		if v.dead[e] >= needed {
			dead[e] = true
			count++
		}
	}
	for _, e := range withdrawn {
		back := !dead[e] && v.alive(e) >= min(minVotes, reports) || !m.has(e)
		if back && t.complete(now) {
			op.Alive = append(op.Alive, e)
		}
	}
	switch {
	case 2*count > len(m.endpoints):
		return op, mostDead
	case reports == 1 && needed > 1 && t.complete(now):
		return op, singleProber
	}
	for _, e := range m.withdrawable(dead) {
		if !slices.Contains(withdrawn, e) {
			op.Dead = append(op.Dead, e)
		}
	}
	return op, ""
}

// silent returns the receivers that should get no copies. withdrawn lists the receivers that get none at present.
func (t *tally) silent(receivers, withdrawn []string, nodes int, now time.Time) (silent []string) {
	v := t.count(now)
	for _, e := range receivers {
		awaitsReports := !t.complete(now) && slices.Contains(withdrawn, e)
		if v.silent[e] >= votesNeeded(nodes) || awaitsReports {
			silent = append(silent, e)
		}
	}
	return silent
}

// votes sums up the reports.
type votes struct {
	dead        map[string]int // per endpoint, the nodes that find it dead
	settled     int            // the nodes that have probed all members
	settledDead map[string]int // like dead, but only among the settled nodes
	silent      map[string]int // per receiver, the nodes that find it silent
}

// alive returns how many nodes find the endpoint alive.
func (v votes) alive(endpoint string) int { return v.settled - v.settledDead[endpoint] }

// count drops expired reports and sums up the others.
func (t *tally) count(now time.Time) votes {
	v := votes{dead: map[string]int{}, settledDead: map[string]int{}, silent: map[string]int{}}
	for node, r := range t.reports {
		switch {
		case now.Sub(r.at) > reportTTL:
			delete(t.reports, node)
			continue
		case r.unreliable():
			continue
		case r.Settled:
			v.settled++
		}
		for _, e := range r.Silent {
			v.silent[e]++
		}
		for _, e := range r.Dead {
			v.dead[e]++
			if r.Settled {
				v.settledDead[e]++
			}
		}
	}
	return v
}
