package server

import (
	"slices"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/topics"
	"floe/transport/rmr/manager"
)

// closedListeners reports the clients that the cluster knows, although no member has a listener for them. They get only
// a refused connection, which names no remedy.
func closedListeners(v *fsm.View) (all finding.List) {
	if len(v.Members) == 0 || v.Distribution.Standby {
		return nil
	}

	const orChart = "; with the Helm chart and TLS, set allowFrom"
	asked := slices.ContainsFunc(v.Apps, func(a fsm.App) bool { return !a.Dialed })
	if asked && !v.AnyMemberHas(manager.Listener) {
		all.Add(finding.Routes, "RMR applications get no table at their next start, because no node has the listener rtg; "+
			"open it (--listeners, --rtg"+orChart+"), or remove them with floe routes forget")
	}

	// Only a warning, because subscribers with fixed endpoints keep getting the events of NATS and HTTP clients.
	if !v.AnyMemberHas("ice") && hasIceSubscriber(v.Graph) {
		all.Add(finding.Advice, "topics have Ice subscribers, but Ice programs can neither publish nor subscribe again, "+
			"because no node has the listener ice; open it (--listeners, --ice"+orChart+")")
	}
	return all
}

func hasIceSubscriber(g *topics.Graph) bool {
	for t := range g.WithReceivers() {
		if slices.ContainsFunc(t.Subscriptions, func(s topics.Subscription) bool { return s.Group == "" }) {
			return true
		}
	}
	return false
}
