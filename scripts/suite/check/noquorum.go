package check

import (
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// NoQuorumResult is the verdict of NoQuorum, with statistics on the requests made without a quorum.
type NoQuorumResult struct {
	Verdict
	// Changes, Reads and Stale count the changes, the linearizable reads and the stale reads.
	Changes, Reads, Stale int
}

const (
	// AdminPrefix starts the process name of an icestormadmin client. AdminLimit is when that program is killed: it has no
	// timeout of its own, and some inputs make it ignore SIGTERM.
	AdminPrefix = "admin-"
	AdminLimit  = 10 * time.Second
	// lateAckWindow is how long after losing its quorum a leader may still receive delayed acknowledgements. Faults
	// delay packets by up to 0.9 s.
	lateAckWindow = 1500 * time.Millisecond
	// restartTime is how long after a fault a node may fail stale reads because it is still starting.
	restartTime = 15 * time.Second
)

// NoQuorum checks requests made to running nodes while the cluster has no quorum. No change or linearizable read
// may succeed until the quorum returns, and floe must respond before the client's timeout. Stale reads must succeed on
// any node that had only network or clock faults. nodes lists the voters.
func NoQuorum(ops []history.Op, faults []Fault, nodes []string, timeout time.Duration) NoQuorumResult {
	c := noQuorum{v: newVerdict(WithoutQuorum), timeout: timeout, faults: faults}
	for _, o := range ops {
		lost := outageAt(o.Start, faults, nodes)
		if lost.End == 0 || slices.Contains(lost.down, o.Node) {
			continue
		}
		switch {
		case isChange(o):
			timed := c.checkRequest(o, lost)
			if timed {
				c.r.Changes++
			}
		case isRead(o.Func) || o.Func == "topics":
			if o.Start-lost.since <= int64(lateAckWindow) {
				continue
			}
			timed := c.checkRequest(o, lost)
			if timed {
				c.r.Reads++
			}
		case o.Func == "stale" && c.nodeWasHealthy(o):
			c.r.Stale++
			c.checkStaleRead(o)
		}
	}
	c.v.setTiming("response without quorum", NewLatency(c.times))
	c.v.summarize(len(c.times), "%d changes, %d linearizable reads and %d stale reads without quorum; the limit is the client's timeout",
		c.r.Changes, c.r.Reads, c.r.Stale)
	c.r.Verdict = *c.v
	return c.r
}

type noQuorum struct {
	v       *Verdict
	r       NoQuorumResult
	timeout time.Duration
	faults  []Fault
	times   []time.Duration
}

// timeoutOf returns how long the client of o waits. floe may use nearly all of that time.
func (c *noQuorum) timeoutOf(o history.Op) time.Duration {
	if strings.HasPrefix(o.Process, AdminPrefix) {
		return AdminLimit
	}
	return c.timeout
}

func (c *noQuorum) checkStaleRead(o history.Op) {
	switch took := cappedLatency(o.Ended - o.Start); {
	case took >= c.timeoutOf(o):
		c.addTimeout(o, took)
	case o.Outcome != history.OK:
		c.v.addViolation("%s failed: %s", describe(o), o.Error)
	}
}

func (c *noQuorum) addTimeout(o history.Op, took time.Duration) {
	c.v.addTimeout(Span{o.Start, o.Start + int64(c.timeoutOf(o))}, "%s got no response for %s: %s",
		describe(o), took.Round(time.Millisecond), o.Error)
}

// checkRequest checks a request that needs a quorum, and reports whether its latency was checked too. Latency is
// checked only if the node was running and the outage lasted long enough.
func (c *noQuorum) checkRequest(o history.Op, lost outage) bool {
	if o.Outcome == history.OK && o.End < lost.End {
		c.v.addViolation("%s was acknowledged without quorum, after %s", describe(o), time.Duration(o.End-o.Start))
	}
	if lost.End-o.Start < int64(c.timeoutOf(o)) && o.Ended > lost.End {
		return false // the response may be due to the quorum returning
	}
	if c.nodeWasStopped(o) {
		return false
	}
	took := cappedLatency(o.Ended - o.Start)
	c.times = append(c.times, took)
	if took >= c.timeoutOf(o) {
		c.addTimeout(o, took)
	}
	return true
}

// nodeWasStopped reports whether the node was paused or down at any time while the client waited for o.
func (c *noQuorum) nodeWasStopped(o history.Op) bool {
	until := min(o.Ended, o.Start+int64(c.timeoutOf(o)))
	return slices.ContainsFunc(c.faults, func(f Fault) bool {
		return f.has(Down|Paused|Unresponsive|LosesData) && f.affects(o.Node) && f.Start < until && f.End > o.Start
	})
}

// cappedLatency converts a latency to a Duration. A request that never completed counts as one hour.
func cappedLatency(took int64) time.Duration { return time.Duration(min(took, int64(time.Hour))) }

// nodeWasHealthy reports whether o's node had only network or clock faults, from restartTime before o until its end.
func (c *noQuorum) nodeWasHealthy(o history.Op) bool {
	return !slices.ContainsFunc(c.faults, func(f Fault) bool {
		return !f.has(KeepsServing) && f.affects(o.Node) && f.Start < o.Ended && f.End > o.Start-int64(restartTime)
	})
}

// outage is a period without a quorum.
type outage struct {
	Span
	since int64    // when the last of its faults was fully in effect
	down  []string // nodes that are down or paused
}

// outageAt returns the outage in progress at time t, or the zero value if a quorum may exist. The outage lasts until
// the first of its faults starts to heal.
func outageAt(t int64, faults []Fault, nodes []string) outage {
	o := outage{Span: Span{Start: t, End: history.Never}}
	partitioned := false
	var down []string
	for _, f := range faults {
		if f.LosesData() && f.Start <= t && t < f.End {
			return outage{} // the quorum size is unknown while a member is being replaced
		}
		if t < f.Held.Start || t >= f.Held.End {
			continue
		}
		switch {
		case f.has(Down | Paused):
			down = append(down, f.Nodes...)
		case f.Apart && countMissing(nodes, f.Nodes) == 0:
			partitioned = true
		default:
			continue
		}
		o.End, o.since = min(o.End, f.Held.End), max(o.since, f.Held.Start)
	}
	slices.Sort(down)
	o.down = slices.Compact(down)
	if !partitioned && 2*countMissing(nodes, o.down) >= len(nodes) {
		return outage{}
	}
	return o
}
