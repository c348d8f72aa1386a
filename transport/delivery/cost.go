package delivery

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"floe/cluster/finding"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/internal/eventcost"
)

// SetCost sets the cost of an event that is not published yet, from the text of its context entry "cost".
func (e *Event) SetCost(text []byte) {
	e.Cost = topics.ParseCost(text)
	if !eventcost.IsInteger(text) {
		e.core().MarkOddCost()
	}
}

// readCost sets the cost of a new event from its context.
func (e *Event) readCost(c proto.Context) {
	if text, found := c.Lookup("cost"); found {
		e.SetCost(text)
	}
}

// applyCostRule applies Config.StrictCost to an event that no receiver has yet.
func (h *Hub) applyCostRule(ev *Event) {
	if ev.Cost == 0 || !h.config.StrictCost {
		return
	}
	if text, _ := ev.Parts().Context.Lookup("cost"); eventcost.Strict(text) == 0 {
		ev.Cost = 0
	}
}

// maxCostText limits the text of a cost in the status, in bytes.
const maxCostText = 40

// oddCosts remembers the topics on which an odd cost, one that is no 32-bit integer, has met a link that filters by cost.
// The event is routed as by IceStorm, which may not be what its publisher meant.
type oddCosts struct {
	mu      sync.Mutex
	byTopic map[string]oddCost
}

// oddCost is the first such cost of a topic, and the time of the latest.
type oddCost struct {
	text    string
	counted int32
	at      time.Time
}

// noteOddCost records a published event whose cost is odd, unless no link of the topic looks at costs.
func (t *Topic) noteOddCost(f *fanout, ev *Event) {
	if !slices.ContainsFunc(f.hops, func(h hop) bool { return h.cost != 0 }) {
		return
	}

	all := &t.hub.oddCosts
	all.mu.Lock()
	defer all.mu.Unlock()
	seen := all.byTopic[t.name]
	if time.Since(seen.at) >= lossShown {
		text, _ := ev.Parts().Context.Lookup("cost")
		seen = oddCost{text: string(text[:min(len(text), maxCostText)]), counted: ev.Cost}
		t.hub.log.Warn("an event's cost is no 32-bit integer", "topic", t.name, "cost", seen.text, "counted_as", seen.counted)
	}

	seen.at = time.Now()
	if all.byTopic == nil {
		all.byTopic = map[string]oddCost{}
	}
	all.byTopic[t.name] = seen
}

// warnings describes the recent odd costs, and forgets the others.
func (all *oddCosts) warnings() (found finding.List) {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byTopic, func(_ string, c oddCost) bool { return time.Since(c.at) >= lossShown })

	for topic, c := range all.byTopic {
		text := fmt.Sprintf("topic %q got an event whose cost %q is no 32-bit integer, so its links counted it as %d; let the publisher send an integer",
			topic, c.text, c.counted)
		found = append(found, finding.Finding{Code: finding.Advice, Topic: topic, Text: text})
	}
	return found.Shorten("topics got events whose cost is no 32-bit integer")
}
