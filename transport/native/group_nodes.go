package native

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// workerNode is a node with members of a queue group.
type workerNode struct {
	via     *outlet // nil for this node
	members int64
	stalled bool
	load    *workload
}

func (at workerNode) rank(isRepeat bool, now int64) rank {
	return at.load.rank(isRepeat, at.members, now)
}

// workerNodes chooses among the nodes that have members of a queue group. It is not safe for concurrent use.
type workerNodes struct {
	list  []workerNode
	loads map[string]*workload // by node id, or "" for this node
}

// find lists, in random order, the nodes of those subscriptions that are workers of the group. Nodes behind a stalled stream
// count only if there is no other.
func (all *workerNodes) find(n *Native, matches []*subscription, group string) {
	all.list = all.list[:0]
	for _, member := range matches {
		if member.group == group {
			all.add(n, member)
		}
	}
	if slices.ContainsFunc(all.list, func(at workerNode) bool { return !at.stalled }) {
		all.list = slices.DeleteFunc(all.list, func(at workerNode) bool { return at.stalled })
	}
	rand.Shuffle(len(all.list), func(i, j int) { all.list[i], all.list[j] = all.list[j], all.list[i] })
}

func (all *workerNodes) add(n *Native, member *subscription) {
	workers := member.workers()
	if workers == 0 {
		return
	}

	via := member.outlet
	if i := slices.IndexFunc(all.list, func(at workerNode) bool { return at.via == via }); i >= 0 {
		all.list[i].members += workers
		return
	}
	if answers, stalled := n.pathTo(via); answers {
		all.list = append(all.list, workerNode{via: via, members: workers, stalled: stalled, load: all.loadOf(via)})
	}
}

func (all *workerNodes) loadOf(via *outlet) *workload {
	node := ""
	if via != nil {
		node = via.node
	}
	if all.loads[node] == nil {
		all.loads[node] = &workload{throttle: new(throttle)}
	}
	return all.loads[node]
}

// liftThrottles lets each node have a complete window again.
func (all *workerNodes) liftThrottles() {
	for _, load := range all.loads {
		load.throttle.lift(load.begun.Load())
	}
}

// freePlaces returns how many more new events and repeats the listed nodes may get. Each kind has its own places.
func (all *workerNodes) freePlaces(prefetch int) (forNew, forRepeats int) {
	prefetch = cmp.Or(prefetch, groupWindow) // without one, only the window limits them
	for _, at := range all.list {
		forNew += prefetch*int(at.members) - int(at.load.newEvents.Load())
		forRepeats += prefetch*int(at.members) - int(at.load.repeats.Load())
	}
	return forNew, forRepeats
}

// best returns the first node with the lowest rank. The list must not be empty.
func (all *workerNodes) best(isRepeat bool, now int64) workerNode {
	return slices.MinFunc(all.list, func(a, b workerNode) int {
		return a.rank(isRepeat, now).compare(b.rank(isRepeat, now))
	})
}

// pathTo reports whether the workers behind an outlet can answer, and whether either direction is stalled. Answers need a
// stream from their node, so the first call has the streams opened. o is nil for this node.
func (n *Native) pathTo(o *outlet) (answers, stalled bool) {
	if o == nil {
		return true, false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.awaitsAnswers {
		n.awaitsAnswers = true
		n.seq++
		n.addInlets()
		n.notifyChanged()
	}
	in := n.inlets[o.node]
	return in != nil && in.acked > 0 && !in.former, in.isStalled() || o.stall.active.Load()
}
