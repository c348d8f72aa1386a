package main

import (
	"fmt"
	"slices"

	"floe/scripts/suite/check"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/scenario"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
)

// obstacle returns why the faults rule the expectation out on any machine, or "" if a faster one might have met it.
func (t trial) obstacle(faults []check.Fault) string {
	whole := check.Span{Start: t.start, End: t.start + int64(max(0, t.Limit-lastSample))}
	periods := []check.Span{whole}
	if t.Throughout { // one sample that must fail is enough
		periods = []check.Span{{Start: t.start, End: t.start + int64(maxGap)}}
		for _, f := range faults {
			if whole.Start < f.Held.Start && f.Held.Start < whole.End {
				periods = append(periods, check.Span{Start: f.Held.Start, End: f.Held.Start + int64(maxGap)})
			}
		}
	}
	for _, period := range periods {
		o := outageIn(period, faults)
		var ofRunning, ofStopped []string
		for _, n := range t.nodes {
			reason := t.obstacleAt(n, o)
			if o.down[n.Name] {
				ofStopped = append(ofStopped, n.Name+" is down")
			} else if reason != "" {
				ofRunning = append(ofRunning, reason)
			}
		}
		// That one node is down does not explain why the others fail, so their reasons come first.
		reasons := slices.Concat(ofRunning, ofStopped)
		if len(t.nodes)-len(reasons) < t.needed() {
			return reasons[0]
		}
	}
	return ""
}

// obstacleAt returns why the condition cannot hold at a running node during an outage, or "".
func (t trial) obstacleAt(n workload.Node, o outage) string {
	members, voters := t.runInfo.servingNodes(), t.runInfo.votingNodes()
	if t.isFar(n) {
		members, voters = t.options.farNames(), t.options.farNames()
	}
	spares := 0
	if t.options.hasSpare() {
		spares = 1
	}
	// The cluster has at least the voters that no fault may have taken out.
	fewest := len(voters) - countNodes(voters, func(v string) bool { return o.mayBeOut[v] })
	most := len(members) + spares - countNodes(members, func(m string) bool { return o.out[m] })
	reached := countNodes(voters, func(v string) bool { return o.connects(n.Name, v) })
	needsQuorum := !t.concernsDelivery() && t.Condition != scenario.Voters
	switch {
	case t.Condition == scenario.Links && o.severed:
		return "the clusters are cut off from each other"
	case t.Condition == scenario.Voters && (t.Count < fewest || t.Count > most):
		return fmt.Sprintf("no step leads to %d voters", t.Count)
	case needsQuorum && 2*reached+spares <= fewest:
		return n.Name + " reaches no majority"
	case t.Condition == scenario.NewLeader && t.leaderStayed && !o.hit[t.formerLeader]:
		return "no fault affects the leader"
	}
	return ""
}

// outage describes the faults of one period.
type outage struct {
	// These hold throughout the period. A node that is out is no member.
	down, out  map[string]bool
	partitions []check.Fault
	severed    bool
	// These hold at some time in it.
	hit, mayBeOut map[string]bool
}

func outageIn(period check.Span, faults []check.Fault) outage {
	o := outage{down: map[string]bool{}, out: map[string]bool{}, hit: map[string]bool{}, mayBeOut: map[string]bool{}}
	for _, f := range faults {
		if f.End < period.Start || f.Start > period.End {
			continue
		}
		held := f.Symptom != check.Absent && f.Held.Start <= period.Start && period.End <= f.Held.End
		kind, exit := schedule.Kind(f.Kind), schedule.Exit(f.Verb)
		stops := f.Effect&(check.Down|check.Paused) != 0 || kind == schedule.Churn && exit.EndsProcess()
		leaves := kind == schedule.Churn && exit != schedule.Wipe
		for _, node := range f.Nodes {
			o.hit[node] = true
			o.mayBeOut[node] = o.mayBeOut[node] || nemesis.Of(kind).ChangesMembers
			o.down[node] = o.down[node] || held && stops
			o.out[node] = o.out[node] || held && leaves
		}
		if held && kind == schedule.Partition {
			o.partitions = append(o.partitions, f)
		}
		o.severed = o.severed || held && f.Severs
	}
	return o
}

// connects reports whether a member may get the vote of another.
func (o outage) connects(node, voter string) bool {
	separates := func(f check.Fault) bool {
		here, there := slices.Contains(f.Nodes, node), slices.Contains(f.Nodes, voter)
		return here != there || f.Apart && here && node != voter
	}
	return !o.out[node] && !o.out[voter] && !o.down[voter] && !slices.ContainsFunc(o.partitions, separates)
}

func countNodes(nodes []string, matches func(string) bool) (n int) {
	for _, node := range nodes {
		if matches(node) {
			n++
		}
	}
	return n
}
