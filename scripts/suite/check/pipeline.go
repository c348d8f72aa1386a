package check

import (
	"slices"
	"time"
)

// stallLimit is how long the second step may get only results that it refuses, while others wait.
const stallLimit = int64(4 * time.Second)

// pipelineChecker checks the second step of the durable workload's groups.
type pipelineChecker struct {
	faults []Fault
	// pipelines is keyed by the name of the first step's group.
	pipelines        map[string]*pipeline
	lossless, goesOn *Verdict
	due, refusals    int
}

type pipeline struct {
	// done holds the events whose results were acknowledged.
	done map[pipelineEvent]bool
	// stalledAt is the time of the first refusal since the last acknowledged result, and waitingAt that of the next new
	// result. Each is 0 if there is none.
	stalledAt, waitingAt int64
}

type pipelineEvent struct {
	publisher string
	seq       int
}

func newPipelineChecker(subscribers []DurableSubscriber, faults []Fault) *pipelineChecker {
	c := &pipelineChecker{faults: faults, pipelines: map[string]*pipeline{},
		lossless: newVerdict(PipelineNoLoss), goesOn: newVerdict(GroupGoesOn)}
	for _, s := range subscribers {
		if s.Pipeline {
			c.pipelines[s.Name] = &pipeline{done: map[pipelineEvent]bool{}}
		}
	}
	return c
}

// observe takes the deliveries of all subscribers, in the order of their records.
func (c *pipelineChecker) observe(r DurableRecord) {
	p := c.pipelines[r.Subscriber]
	switch {
	case p == nil:
	case r.Result && r.Refused:
		c.checkStall(p, r)
	case r.Result:
		p.done[pipelineEvent{r.Publisher, r.Seq}] = true
		p.stalledAt = 0
		p.waitingAt = 0
	case !r.Refused && p.stalledAt != 0 && p.waitingAt == 0:
		p.waitingAt = r.End
	}
}

// checkStall reports a refusal that follows a period in which the workers got no other result, although one was waiting.
func (c *pipelineChecker) checkStall(p *pipeline, r DurableRecord) {
	c.refusals++
	if p.stalledAt == 0 {
		p.stalledAt = r.End
	}
	if p.waitingAt == 0 || r.End-p.waitingAt < stallLimit {
		return
	}
	stall := Span{p.stalledAt, r.End}
	if !slices.ContainsFunc(c.faults, func(f Fault) bool { return failover(f).overlaps(stall) }) {
		c.goesOn.addTimeout(stall, "the second step of %s got only refused results for %.1f s, the last of them %s",
			r.Subscriber, time.Duration(stall.End-stall.Start).Seconds(), r)
	}
	p.stalledAt = r.End
	p.waitingAt = 0
}

// checkMissing reports the acknowledged events that the first step has handled, but whose results never arrived. A result
// can wait on any node, so any later loss of a disk excuses it.
func (c *pipelineChecker) checkMissing(s *durableStream) {
	p := c.pipelines[s.Name]
	if p == nil {
		return
	}
	var missing []DurableRecord
	for i, sent := range s.sent {
		exposed := slices.ContainsFunc(c.faults, func(f Fault) bool { return f.LosesDisk() && f.End >= sent.Start })
		if !sent.Acknowledged || s.arrived[i] == 0 || exposed {
			continue
		}
		c.due++
		if !p.done[pipelineEvent{sent.Publisher, sent.Seq}] {
			missing = append(missing, sent)
		}
	}
	if missing != nil {
		c.lossless.addViolation("%s handled %d events whose results never arrived, from %s to %s",
			s.Name, len(missing), missing[0], missing[len(missing)-1])
	}
}

// verdicts returns none if the run had no second step.
func (c *pipelineChecker) verdicts() []Verdict {
	if len(c.pipelines) == 0 {
		return nil
	}
	c.goesOn.summarize(c.refusals, "%d refusals", c.refusals)
	c.lossless.summarize(c.due, "%d results that were exposed to no lost disk", c.due)
	return []Verdict{*c.goesOn, *c.lossless}
}
