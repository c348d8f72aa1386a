package delivery

import (
	"context"
	"maps"
	"slices"
	"time"

	"floe/fsm"
	"floe/topics/subject"
)

// After a durable policy has ended, a receiver stays durable only on the nodes that hold acknowledged events for it. A
// removal discards its backlogs on all nodes, so the other nodes leave that decision to those, which apply the old Keep.

// DurableSerials returns those of the serials whose receivers have a durable backlog on this node, resumed or not.
func (h *Hub) DurableSerials(serials []uint64) []uint64 {
	held := map[uint64]bool{}
	h.mu.Lock() // a backlog that is being resumed is in neither place
	for _, s := range h.budget.savedBacklogs() {
		if s.Durable && s.events() > 0 {
			held[s.Serial] = true
		}
	}
	h.mu.Unlock()
	for _, r := range h.receivers() {
		if !r.Durable() {
			continue
		}
		if events, _ := r.unsent(); events > 0 {
			held[r.serial] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(serials), func(serial uint64) bool { return !held[serial] })
}

// spareDurable takes the ordinary receivers out of confirmed for which another node has, or may have, a durable backlog.
func (p *reaper) spareDurable(ctx context.Context, confirmed map[*Receiver]Failure) {
	ordinary := slices.DeleteFunc(slices.Collect(maps.Keys(confirmed)), (*Receiver).Durable)
	if len(ordinary) == 0 || p.hub.config.DurableElsewhere == nil {
		return
	}
	var serials []uint64
	for _, r := range ordinary {
		serials = append(serials, r.serial)
	}
	held, complete := p.hub.config.DurableElsewhere(ctx, serials)
	for _, r := range ordinary {
		mayBeHeld := !complete && p.hub.recentlyDurable(r.name)
		if !mayBeHeld && !slices.Contains(held, r.serial) {
			continue
		}
		if requeued := p.requeueOverrun(r, confirmed[r]); requeued {
			time.AfterFunc(retryProposal, p.confirmedAdded.Notify)
		} else {
			p.hub.log.Info("failing receiver is not removed, because another node may have durable events for it",
				"topic", r.name, "receiver", r.label(), "all_nodes_responded", complete)
			r.decide((*failures).acquit)
		}
		delete(confirmed, r)
	}
}

// noteEndedPolicies records the durable ones of h.policies that are no longer durable in v. h.mu must be held.
func (h *Hub) noteEndedPolicies(v *fsm.View) {
	now := time.Now()
	ended := map[string]time.Time{}
	for pattern, until := range h.endedPolicies {
		if now.Before(until) {
			ended[pattern] = until
		}
	}
	for _, p := range h.policies {
		if p.Durable {
			ended[p.Pattern] = now.Add(p.Keep)
		}
	}
	for _, p := range v.Policies {
		if p.Durable {
			delete(ended, p.Pattern)
		}
	}
	h.endedPolicies = ended
}

// recentlyDurable reports whether the topic is durable, or was so less than its Keep ago. Below cluster version 7, the
// state has no record of that, and only what this process saw is known.
func (h *Hub) recentlyDurable(topic string) bool {
	if h.group.View().MayHaveDurableEvents(topic, time.Now().UnixNano()) {
		return true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	name := subject.Append(nil, topic)
	for pattern, until := range h.endedPolicies {
		if subject.Matches(pattern, name) && time.Now().Before(until) {
			return true
		}
	}
	return false
}
