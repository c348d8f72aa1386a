package check

import (
	"time"

	"floe/scripts/suite/history"
)

// SetResult is the verdict of Set, with its counts.
type SetResult struct {
	Verdict
	// Lost counts acknowledged changes that are missing from a final read.
	Lost int
	// Recovered counts changes of unknown outcome that took effect.
	Recovered int
}

// Set checks durability for topics and links that are created once and removed at most once. An acknowledged
// record must be in every final read, a removed record must be in none, and a failed change must have no effect. A
// history without a final read is a violation.
func Set(ops []history.Op) SetResult {
	c := setChecker{SetResult: SetResult{Verdict: *newVerdict(Durability)}}
	c.topics, c.links = records(ops)
	c.lost = map[string]bool{}
	finals := 0
	for _, o := range ops {
		if o.Func == "final" && o.Outcome == history.OK {
			c.checkFinalRead(o)
			finals++
		}
	}
	if finals == 0 {
		c.addViolation("no node returned its final state")
	}
	var times []time.Duration
	for _, o := range acknowledged(ops) {
		times = append(times, time.Duration(o.End-o.Start))
	}
	c.setTiming("acknowledgement of a change", NewLatency(times))
	c.summarize(min(finals, len(c.topics)+len(c.links)), "%d topics and %d links, compared with the final state of %d nodes",
		len(c.topics), len(c.links), finals)
	return c.SetResult
}

type setChecker struct {
	SetResult
	topics, links map[string]*record
	lost          map[string]bool
}

// Completion is the outcome of a change and the time at which its client got a response or gave up.
type Completion struct {
	At      int64
	Took    time.Duration
	Outcome history.Type
}

// Completions lists the completed changes, except those refused because of the current state.
func Completions(ops []history.Op) (all []Completion) {
	for _, o := range ops {
		if (isChange(o) || isMembership(o)) && !o.Out.Refused && o.Ended != history.Never {
			all = append(all, Completion{o.Ended, time.Duration(o.Ended - o.Start), o.Outcome})
		}
	}
	return all
}

// Changes counts the requested and the acknowledged changes.
func Changes(ops []history.Op) (requested, acknowledged int) {
	for _, o := range ops {
		if isChange(o) || isMembership(o) {
			requested++
			if effect(o) == applied {
				acknowledged++
			}
		}
	}
	return requested, acknowledged
}

// checkFinalRead compares one final read with the expected records.
func (c *setChecker) checkFinalRead(o history.Op) {
	for _, name := range sortedKeys(c.topics) {
		_, exists := o.Out.Topics[name]
		c.checkRecord(o.Node, "topic "+name, *c.topics[name], exists)
	}
	for _, key := range sortedKeys(c.links) {
		r := c.links[key].withTopics(c.topics, key)
		cost, exists := o.Out.Links[key]
		c.checkRecord(o.Node, "link "+key, r, exists)
		if exists && r.mustExist() && !r.rewritten && cost != r.cost {
			c.addViolation("%s: link %s has cost %d, want the acknowledged cost %d; see %s", o.Node, key, cost, r.cost, r.describeOps())
		}
	}
	c.checkUnexpected(o)
}

func (c *setChecker) checkRecord(node, name string, r record, exists bool) {
	switch {
	case r.rewritten:
	case exists && r.created == notApplied:
		c.addViolation("%s: %s exists, but its creation failed; see %s", node, name, r.describeOps())
	case exists && r.mustBeAbsent():
		c.addViolation("%s: %s exists, but its removal was acknowledged; see %s", node, name, r.describeOps())
	case !exists && r.mustExist():
		c.addViolation("%s: %s is missing, but its creation was acknowledged; see %s", node, name, r.describeOps())
		if !c.lost[name] {
			c.lost[name] = true
			c.Lost++
		}
	case exists && r.created == maybeApplied:
		c.Recovered++
	}
}

// checkUnexpected reports the topics and links that no client created.
func (c *setChecker) checkUnexpected(o history.Op) {
	for _, name := range sortedKeys(o.Out.Topics) {
		if c.topics[name] == nil && !isRecord(name) {
			c.addViolation("%s: topic %s exists, but no client created it", describe(o), name)
		}
	}
	for _, key := range sortedKeys(o.Out.Links) {
		if c.links[key] == nil && !isBulk(key) && !isRecord(key) {
			c.addViolation("%s: link %s exists, but no client created it", describe(o), key)
		}
	}
}
