package nemesis

import (
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/schedule"
)

// This file draws the faults of two linked clusters. A plot is a series of ordinary steps that is unlikely to arise by
// chance, so a written schedule shows all of it.

// SiteKinds are the faults of the federation workload, unless --nemesis is given.
var SiteKinds = []schedule.Kind{schedule.Kill, schedule.Pause, schedule.Partition, schedule.Oneway, schedule.Delay,
	schedule.Loss, schedule.Power, schedule.Churn, schedule.Move, schedule.Empty}

// learnTime is how long a cluster gets to learn the other one's new addresses. floe promises 10 s.
const learnTime = 12 * sec

// home returns the number of nodes in the home cluster.
func (c Cluster) home() int { return len(c.Names) - c.Far }

// site returns the numbers of the far nodes or of the others.
func (c Cluster) site(far bool) (numbers []int) {
	for number := 1; number <= len(c.Names); number++ {
		if c.IsFar(number) == far {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// IsFar reports whether a node belongs to the far cluster. Roles such as leader never do.
func (c Cluster) IsFar(number int) bool { return number > c.home() }

// drawSites returns the nodes of both clusters, in a random order of the clusters.
func (c Cluster) drawSites(d dice) (first, second []int) {
	far := d.Chance(50)
	return c.site(far), c.site(!far)
}

// drawAtSites draws a step for either cluster, or for the path between them.
func (c Cluster) drawAtSites(f Fault, d dice) step {
	s := f.draw(d)
	targets := f.Verbs[0].Nodes
	onPath := f.Kind == schedule.Partition || targets == direction || targets == path
	switch {
	case f.Mode != Overlapping:
	case onPath && d.Chance(60):
		s.Victims, s.Peers = c.drawSites(d)
		s.Incoming, s.Length = false, d.Between(3*sec, 18*sec) // a link gives up its connection after about 10 s
		if f.Kind == schedule.Partition {
			s.Peers = nil
		}
	case d.Chance(50):
		d.Nodes = c.Far
		s = f.draw(d)
		s.Victims = some(d, c.site(true), len(s.Victims))
	}
	s.Apart = false
	return s
}

// some draws count of the nodes, in ascending order.
func some(d dice, nodes []int, count int) (chosen []int) {
	for _, i := range d.Perm(len(nodes))[:count] {
		chosen = append(chosen, nodes[i])
	}
	slices.Sort(chosen)
	return chosen
}

// restartOf draws a short outage of the nodes, which is clean more often than not.
func restartOf(d dice, nodes []int, at time.Duration) step {
	return step{Kind: schedule.Kill, Verb: schedule.Pick(d, "stop", "stop", "kill"), Victims: nodes, At: at,
		Length: d.Between(200*ms, sec)}
}

// plotRestarts restarts a cluster while the other is down, or several times in a row.
func plotRestarts(c Cluster, d dice) ([]step, time.Duration) {
	here, there := c.drawSites(d)
	switch d.IntN(3) {
	case 0:
		outage := restartOf(d, there, 0)
		outage.Length = 10 * sec
		return []step{outage, restartOf(d, here, 6*sec)}, outage.End()
	case 1:
		return []step{restartOf(d, here, 0), restartOf(d, here, 4*sec), restartOf(d, here, 8*sec)}, 10 * sec
	}
	return nil, 0
}

// plotRenewal replaces all nodes of a cluster one by one, and then restarts the other cluster. That one has time to
// learn a new address before the last voter's old one goes.
func plotRenewal(c Cluster, d dice) (steps []step, at time.Duration) {
	if d.Chance(50) {
		return nil, 0
	}
	here, there := c.drawSites(d)
	for i, node := range slices.Backward(there) {
		if i == 0 {
			at += learnTime
		}
		steps = append(steps, step{Kind: schedule.Churn, Verb: string(schedule.Renew), Exit: schedule.Renew,
			Victims: []int{node}, At: at, Length: sec})
		at += 2 * sec
	}
	return append(steps, restartOf(d, here, at)), at + sec + learnTime
}

// plotMove moves some nodes of a cluster. If all moved at once, the other cluster could not find them.
func plotMove(c Cluster, d dice) ([]step, time.Duration) {
	nodes, _ := c.drawSites(d)
	s := step{Kind: schedule.Move, Verb: string(schedule.Move), Victims: some(d, nodes, 1+d.IntN(2)),
		Length: d.Between(200*ms, 3*sec)}
	return []step{s}, s.Length + learnTime
}

// plotVacancy restarts a cluster while a node of the other is empty, for longer than a link may stay down.
func plotVacancy(c Cluster, d dice) ([]step, time.Duration) {
	here, there := c.drawSites(d)
	if d.Chance(50) {
		there = there[:1] // the first address that the operator gave
	}
	s := step{Kind: schedule.Empty, Verb: string(schedule.Empty), Victims: some(d, there, 1),
		Length: check.LinkLimit + 5*sec}
	return []step{s, restartOf(d, here, 2*sec)}, s.Length
}
