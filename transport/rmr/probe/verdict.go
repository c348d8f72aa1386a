package probe

import (
	"slices"
	"time"

	"floe/fsm"
)

// report is what one node holds of the members.
type report struct {
	// Dead are those that do not answer.
	Dead []string `json:"dead"`
	// Settled tells that all were asked often enough, Known how many were.
	Settled bool `json:"settled"`
	Known   int  `json:"known"`
}

// blind tells that a node knows little yet, and finds most of that dead: it may
// be its own network that is not there.
func (r report) blind() bool { return !r.Settled && 2*len(r.Dead) > r.Known }

type heard struct {
	report
	at time.Time
}

// fresh is how long a report counts. A new leader waits as long before it
// takes for granted that who did not report does not look.
const fresh = 3 * time.Second

// judge is the leader's part: reports in, what to withdraw and take back out.
type judge struct {
	since   time.Time // when this node began to lead
	reports map[string]heard
}

// complete tells whether the reports of all who look can have come. Until then
// nothing is taken back.
func (j *judge) complete(now time.Time) bool { return now.Sub(j.since) >= fresh }

// words is how many nodes must say the same of a member, where there are so many.
const words = 2

// What keeps members from being withdrawn.
const (
	mostDead = "over half of all endpoints in groups of two and more seem dead: no more of them are withdrawn; check the network between floe and the applications"
	oneLooks = "only one node probes endpoints, which is not enough to withdraw any: start the other nodes with --probe as well"
)

// decide compares the reports with what is withdrawn, in a cluster of so many
// nodes. problem says in words why none was added.
//
// A node that finds a member dead is believed, whatever it does not know yet of
// others; one finds a member alive only once it has asked all.
func (j *judge) decide(m *members, withdrawn []string, nodes int, now time.Time) (op fsm.SetProbed, problem string) {
	v := j.count(now)
	reports, needed := len(j.reports), max(1, min(words, nodes))
	dead, count := map[string]bool{}, 0
	for _, e := range m.endpoints {
		if v.dead[e] >= needed {
			dead[e] = true
			count++
		}
	}
	for _, e := range withdrawn {
		back := !dead[e] && v.alive(e) >= min(words, reports) || !m.has(e)
		if back && j.complete(now) {
			op.Alive = append(op.Alive, e)
		}
	}
	switch {
	case 2*count > len(m.endpoints):
		return op, mostDead
	case reports == 1 && needed > 1 && j.complete(now):
		return op, oneLooks
	}
	for _, e := range m.sparing(dead) {
		if !slices.Contains(withdrawn, e) {
			op.Dead = append(op.Dead, e)
		}
	}
	return op, ""
}

// votes is how many nodes say what.
type votes struct {
	dead    map[string]int // that a member does not answer
	settled int            // anything, and know of all members
	but     map[string]int // that a member does not answer, of those who know of all
}

// alive is how many say that a member answers.
func (v votes) alive(endpoint string) int { return v.settled - v.but[endpoint] }

// count counts the reports, and drops those that are too old.
func (j *judge) count(now time.Time) votes {
	v := votes{dead: map[string]int{}, but: map[string]int{}}
	for node, r := range j.reports {
		switch {
		case now.Sub(r.at) > fresh:
			delete(j.reports, node)
			continue
		case r.blind():
			continue
		case r.Settled:
			v.settled++
		}
		for _, e := range r.Dead {
			v.dead[e]++
			if r.Settled {
				v.but[e]++
			}
		}
	}
	return v
}
