package native

import (
	"context"
	"math/rand/v2"
	"sync"
)

// members holds this node's members of one queue group that have the same pattern. The index has a single entry for all
// of them, so the cost of a message does not depend on their number. It is safe for concurrent use.
type members struct {
	mu   sync.RWMutex
	list []*subscription
}

// at returns the member at position i, modulo their number, or nil if none is left.
func (m *members) at(i int) *subscription {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if len(m.list) == 0 {
		return nil
	}
	return m.list[i%len(m.list)]
}

func (m *members) appendTo(dst []*subscription) []*subscription {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return append(dst, m.list...)
}

// index makes a client's subscription receive messages. n.mu must be held.
func (n *Native) index(s *subscription) {
	if s.group == "" {
		n.subjects.Add(&s.Entry)
		return
	}
	p := pattern{s.Pattern, s.group}
	entry := n.groups[p]
	defer n.waitingSenders.retry(s.group)
	if entry == nil {
		entry = newSubscription(p)
		entry.members, n.groups[p] = new(members), entry
		n.hadMembers = true
		defer n.subjects.Add(&entry.Entry)
	}
	m := entry.members
	m.mu.Lock()
	defer m.mu.Unlock()
	s.position, m.list = len(m.list), append(m.list, s)
	entry.weight.Store(int64(len(m.list)))
}

// unindex reverses index. n.mu must be held.
func (n *Native) unindex(s *subscription) {
	if s.group == "" {
		n.subjects.Remove(&s.Entry)
		return
	}
	p := pattern{s.Pattern, s.group}
	entry := n.groups[p]
	m := entry.members
	m.mu.Lock()
	last := len(m.list) - 1
	m.list[last].position = s.position
	m.list[s.position], m.list[last] = m.list[last], nil
	m.list = m.list[:last]
	m.mu.Unlock()
	if last > 0 {
		entry.weight.Store(int64(last))
		return
	}
	delete(n.groups, p)
	n.subjects.Remove(&entry.Entry)
}

// AwaitMembersLeft is for a node that stops and has closed its clients. It waits until the other nodes know that, and so
// until it has passed on the messages that they had sent for its queue group members. Call [Native.Drain] afterwards.
func (n *Native) AwaitMembersLeft(ctx context.Context) {
	n.mu.Lock()
	had, seq := n.hadMembers, n.seq
	n.mu.Unlock()
	if had {
		n.settle(ctx, seq, "")
	}
}

// expandGroups appends to matches the local members of the queue groups in it.
func expandGroups(matches []*subscription) []*subscription {
	for _, s := range matches {
		if s.members != nil {
			matches = s.members.appendTo(matches)
		}
	}
	return matches
}

// giveMembers splits msgs evenly among the members that entry represents, starting with a random one. It returns how
// many messages they accepted.
func (r *router) giveMembers(entry *subscription, msgs []Msg, now int64) (done int) {
	count := int(entry.weight.Load())
	first := rand.IntN(count)
	// A member that leaves moves another one, so only two rounds of refusals show that no member accepts.
	for i, refusals := 0, 0; done < len(msgs) && refusals < 2*count; i++ {
		s := entry.members.at(first + i)
		if s == nil {
			break
		}
		took := 0
		if !r.echoes(s) {
			left := max(1, count-i)
			took = r.giveOwn(s, msgs[done:][:(len(msgs)-done+left-1)/left], now)
		}
		if done += took; took == 0 {
			refusals++
		} else {
			refusals = 0
		}
	}
	return done
}
