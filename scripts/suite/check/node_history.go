package check

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// NodeHistory is what really happened to the nodes, according to the notes about their processes and the status polls.
// It can differ from the recorded faults: a fault may be skipped, or may leave a node down after its end.
type NodeHistory struct {
	// Faults holds the faults that were injected, and one more for each period in which a node was rightly down
	// outside them. The other checks must use these instead of the recorded faults.
	Faults []Fault
	// Exits is the verdict on the processes that exited by themselves. A crash never excuses anything.
	Exits Verdict
}

// errorLines is how many lines at the end of its output a node may need to say why it exits.
const errorLines = 5

// ReconstructNodes derives the nodes' history from the recorded faults and from what was observed.
func ReconstructNodes(recorded []Fault, ops []history.Op, notes []history.Event) NodeHistory {
	r := nodeReconstruction{injected: injectedFaults(recorded), notes: notes, verdict: newVerdict(NoCrash),
		responses: map[string][]history.Op{}, leaves: map[string]bool{}}
	r.faults = slices.Clone(r.injected)
	for _, o := range ops {
		if o.Func == "digest" && o.Outcome == history.OK {
			r.responses[o.Node] = append(r.responses[o.Node], o)
		}
		r.leaves[o.Node] = r.leaves[o.Node] || isMembership(o)
		r.end = max(r.end, o.Start)
	}
	for _, f := range r.injected {
		if f.Damage != nil && !f.Damage.Started {
			r.addUntilRejoined(f.Nodes[0], f.Held.Start)
		}
	}
	starts, exits := 0, 0
	for _, e := range notes {
		switch history.ProcessEvent(e.Func) {
		case history.ProcessStarted:
			starts++
		case history.ProcessStopped:
			r.explainStop(e)
		case history.ProcessExited:
			exits++
			r.explainExit(e)
		}
	}
	r.verdict.summarize(starts, "%d processes started, of which %d exited by themselves", starts, exits)
	slices.SortStableFunc(r.faults, func(a, b Fault) int { return cmp.Compare(a.Start, b.Start) })
	return NodeHistory{r.faults, *r.verdict}
}

// injectedFaults removes the faults that could not run or had no effect. One that hit only some of its nodes excuses
// losses there, but proves no outage.
func injectedFaults(recorded []Fault) []Fault {
	var injected []Fault
	for _, f := range recorded {
		if f.Symptom == Absent {
			if len(f.Hit) == 0 {
				continue
			}
			if !f.has(KeepsServing) { // a network fault shows at the senders, which need not be its nodes
				f.Nodes = f.Hit
			}
			f.Effect, f.Apart, f.Severs = f.Effect&^(Down|Paused)|Unresponsive, false, false
		}
		if f.Skipped == "" {
			injected = append(injected, f)
		}
	}
	return injected
}

type nodeReconstruction struct {
	injected, faults []Fault
	notes            []history.Event
	// responses holds the successful status polls of each node, in order.
	responses map[string][]history.Op
	// leaves is true for the node that the members workload adds and removes.
	leaves map[string]bool
	// end is the start of the last operation.
	end     int64
	verdict *Verdict
}

// explainStop adds a kill if the suite restarted a serving node outside every recorded fault.
func (r *nodeReconstruction) explainStop(e history.Event) {
	last, restart := r.lastResponse(e.Node, e.Time), r.nextStart(e.Node, e.Time)
	if last == 0 || restart == r.end || r.covered(e.Node, Span{e.Time, restart}, Fault.mayExit) {
		return
	}
	r.add("kill", Killed, e.Node, Span{last, restart}, Span{e.Time, restart})
}

// explainExit finds the fault that made a process exit, and prolongs it until the node was back.
func (r *nodeReconstruction) explainExit(e history.Event) {
	at := time.Duration(e.Time).Seconds()
	if i := panicTrace.FindStringIndex(e.Error); i != nil {
		line, _, _ := strings.Cut(e.Error[i[0]:], "\n")
		r.verdict.addViolation("%s crashed at %.1f s; see %s.log: %s", e.Node, at, e.Node, line)
		return
	}
	lines := strings.Split(strings.TrimSpace(e.Error), "\n")
	reason := strings.Join(lines[max(0, len(lines)-errorLines):], "\n")
	if slices.ContainsFunc(r.injected, func(f Fault) bool {
		return f.Damage != nil && f.affects(e.Node) && f.Start < e.Time && namesFile(reason, f.Damage.What)
	}) {
		r.addUntilRejoined(e.Node, e.Time)
		return
	}
	i := slices.IndexFunc(r.injected, func(f Fault) bool {
		return f.has(ExitsByItself|Replaced) && f.affects(e.Node) && f.Start < e.Time && e.Time < withMargins(f).End
	})
	switch down := (Span{e.Time, r.nextStart(e.Node, e.Time)}); {
	case r.leaves[e.Node]:
	case i < 0:
		r.verdict.addViolation("%s exited at %.1f s without a fault that explains it; see %s.log: %s",
			e.Node, at, e.Node, lines[len(lines)-1])
	case !r.covered(e.Node, down, anyFault):
		r.add(r.injected[i].Kind, r.injected[i].Effect, e.Node, Span{r.lastResponse(e.Node, e.Time), down.End}, down)
	}
}

// addUntilRejoined records that a node with a corrupt file was down at the given time, and until it knew a leader
// again. The suite replaces such a node, which can take long after the fault's end if the cluster has no quorum.
func (r *nodeReconstruction) addUntilRejoined(node string, at int64) {
	down := Span{at, r.end}
	if i := slices.IndexFunc(r.responses[node], func(o history.Op) bool {
		return o.Start > at && o.Out.Owner != ""
	}); i >= 0 {
		down.End = r.responses[node][i].End
	}
	if !r.covered(node, down, Fault.LosesData) {
		r.add("damage", Wiped, node, Span{cmp.Or(r.lastResponse(node, at), at), down.End}, down)
	}
}

func (r *nodeReconstruction) add(kind string, effect Effect, node string, period, held Span) {
	r.faults = append(r.faults, Fault{Kind: kind, Effect: effect, Nodes: []string{node}, Start: period.Start,
		End: period.End, Held: held, Derived: true})
}

// covered reports whether the node's matching faults cover the entire period.
func (r *nodeReconstruction) covered(node string, period Span, matches func(Fault) bool) bool {
	var spans []Span
	for _, f := range r.faults {
		if f.affects(node) && matches(f) {
			spans = append(spans, Span{f.Start, f.End})
		}
	}
	return timeInSpans(merge(spans), period.Start, period.End) == period.length()
}

// lastResponse returns when the node's last successful status poll before the given time started, or 0.
func (r *nodeReconstruction) lastResponse(node string, before int64) int64 {
	for _, o := range slices.Backward(r.responses[node]) {
		if o.End < before {
			return o.Start
		}
	}
	return 0
}

// nextStart returns when the node's next process started, or the end of the run if none did.
func (r *nodeReconstruction) nextStart(node string, after int64) int64 {
	for _, e := range r.notes {
		if history.ProcessEvent(e.Func) == history.ProcessStarted && e.Node == node && e.Time >= after {
			return e.Time
		}
	}
	return r.end
}
