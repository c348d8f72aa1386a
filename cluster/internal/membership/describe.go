package membership

import (
	"fmt"
	"strings"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
)

// quietAttempts is how many attempts, about 3 s, a new node makes before it reports a problem, provided that the nodes
// of its join list respond or are just starting.
const quietAttempts = 7

// DescribeWait explains why a new node is in no cluster yet and what to do, or returns "" while that is to be expected.
func (j *Joiner) DescribeWait(probes []discovery.Probe, attempt int) string {
	if len(probes) == 0 {
		return fmt.Sprintf("in no cluster yet: the join list names only this node itself (%s); restart it with "+
			"--join HOST:PORT of another node, or without --join to bootstrap a new cluster", strings.Join(j.Join, ", "))
	}
	var failed []string
	for _, p := range probes {
		if p.Err != nil && (attempt >= quietAttempts || !rpc.Starting(p.Err)) {
			failed = append(failed, p.Address+" ("+rpc.Explain(p.Err)+")")
		}
	}
	if len(failed) == 0 && attempt < quietAttempts {
		return ""
	}
	text := "in no cluster yet, trying again"
	if len(failed) > 0 {
		text += "; no answer from " + strings.Join(failed, ", ")
	}
	hellos, expect := discovery.Responses(probes), j.BootstrapExpect
	switch {
	case j.sawCluster.Load():
		text += "; a cluster answered earlier, so this node will not bootstrap another"
	case j.Rejoin && expect > 0 && len(hellos)+1 >= expect && len(failed) > 0:
		text += "; with --rejoin, every --join address must answer before a cluster is bootstrapped"
	case expect > 0:
		text += fmt.Sprintf("; here so far: %d of the %d nodes that --bootstrap-expect waits for", len(hellos)+1, expect)
	case len(hellos) > 0:
		text += fmt.Sprintf("; %d of the nodes named answered, none is in a cluster", len(hellos))
	}
	for _, h := range hellos {
		if h.Expect != 0 && expect != 0 && h.Expect != expect {
			text += fmt.Sprintf("; node %s has --bootstrap-expect %d and this one %d, and they have to be equal",
				h.ID, h.Expect, expect)
		}
	}
	return text + remedy(probes)
}

// remedy returns advice on the probes that failed, or "" if all nodes responded or are starting.
func remedy(probes []discovery.Probe) string {
	var listening, missing []string
	for _, p := range probes {
		switch {
		case p.Err == nil, rpc.Starting(p.Err):
		case rpc.Listening(p.Err):
			listening = append(listening, p.Address)
		default:
			missing = append(missing, p.Address)
		}
	}
	const (
		matchFlags = "if it is a node, restart one of the two with matching flags"
		joinOther  = "restart this node with --join and the peer address (HOST:PORT) of a running member"
	)
	switch {
	case len(listening) == 0 && len(missing) == 0:
		return ""
	case len(listening) == 0:
		return "; start a node there, or " + joinOther
	case len(missing) == 0:
		return "; something listens there: " + matchFlags + ", else " + joinOther
	}
	return fmt.Sprintf("; something listens at %s: %s; start a node at %s, or %s",
		strings.Join(listening, ", "), matchFlags, strings.Join(missing, ", "), joinOther)
}
