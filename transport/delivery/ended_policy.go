package delivery

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics/subject"
)

// After a durable policy has ended, a receiver stays durable only on the nodes that hold acknowledged events for it. A
// removal discards its backlogs on all nodes, so the other nodes leave that decision to those, which apply the old Keep.

// unknownKeep stands in for the Keep of a policy that ended before this process began, which the state no longer has.
const unknownKeep = 24 * time.Hour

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
	var inDoubt []string
	if !complete {
		inDoubt = p.hub.recentlyDurable()
	}
	for _, r := range ordinary {
		name := subject.Append(nil, r.name)
		mayBeHeld := slices.ContainsFunc(inDoubt, func(pattern string) bool { return subject.Matches(pattern, name) })
		if !mayBeHeld && !slices.Contains(held, r.serial) {
			continue
		}
		if requeued := p.requeueOverrun(r, confirmed[r]); requeued {
			time.AfterFunc(retryProposal, p.confirmedAdded.Notify)
		} else {
			p.hub.log.Info("failing receiver is not removed, because another node may have durable events for it",
				"topic", r.name, "receiver", r.label(), "all_nodes_responded", complete)
			r.acquit()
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

// recentlyDurable returns the patterns of the durable policies that may have ended less than their Keep ago.
func (h *Hub) recentlyDurable() (patterns []string) {
	changes, _ := h.group.View().History.After(0)
	for _, c := range changes {
		if at := time.Unix(0, c.Time); at.Before(h.began) && time.Since(at) < unknownKeep {
			patterns = append(patterns, changedPolicies(c)...)
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for pattern, until := range h.endedPolicies {
		if time.Now().Before(until) {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// policyInBatch matches the description of a batch in the history, whose format is fixed by the cluster version.
var policyInBatch = regexp.MustCompile(`(?:set|remove) policy (\S+?),?(?: |$)`)

// changedPolicies returns the patterns of the policies that a change has set or removed.
func changedPolicies(c *fsm.Change) (patterns []string) {
	switch c.Kind {
	case fsm.KindSetPolicy, fsm.KindDropPolicy:
		pattern, _, _ := strings.Cut(c.Name, " ")
		return []string{pattern}
	case fsm.KindBatch:
		for _, match := range policyInBatch.FindAllStringSubmatch(c.Name, -1) {
			patterns = append(patterns, match[1])
		}
	}
	return patterns
}
