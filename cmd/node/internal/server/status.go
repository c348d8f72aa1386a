package server

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"floe/cluster"
	"floe/cluster/finding"
	"floe/transport/http/api"
	"floe/transport/nbi"
	"floe/transport/rmr/manager"
)

// makeStatus lists every source of this node's problems and warnings, apart from [cluster.Node.Findings]. Each component
// words its own. A source with one code gets it here, and a source with several returns them. No source may wait for
// another node.
func (n *Node) makeStatus() error {
	s, view := &n.status, n.cluster.View
	s.addMixed("the backlogs and the spool", n.hub.Findings)
	s.add("the node's certificates", finding.Certificate, n.tlsProblems)
	s.add("the reloaded configuration", finding.Reload, n.options.reloadProblems)
	s.addMixed("the transient service", n.transient.Findings)
	s.add("--nbi-config", finding.Routes, n.files.platform.Problems)
	s.add("--routes-file", finding.Routes, n.files.routes.Problems)
	s.add("the RMR receivers", finding.AppUnreachable, n.prober.ReceiverProblems)
	s.addMixed("the RIC inventory", func() finding.List { return nbi.Findings(view().Routes.Facts) })
	s.addMixed("the polls of the RIC's managers", n.sources.Findings)
	s.add("the calls from the RIC's managers", finding.RICInventory, n.nbi.Problems)
	s.addMixed("the route tables", func() finding.List { return manager.Findings(view()) })
	s.addMixed("the distribution of routes", n.manager.Findings)
	s.addMixed("the closed listeners", func() finding.List { return closedListeners(view()) })
	s.add("the linked clusters", finding.DeliveryStuck, n.federation.Problems)
	s.add("the streams between nodes", finding.Node, n.native.Problems)
	s.add("the broken streams between nodes", finding.EventsLost, n.native.Losses)
	s.addMixed("the NATS subscriptions", n.nats.Findings)
	s.addMixed("the conversions to JSON", n.converter.Findings)
	s.add("the node's condition", finding.Node, n.standing.problems)
	s.add("the data directory", finding.Node, n.dataDirProblems)
	s.add("the events from before the start", finding.EventsLost, n.heldDrops.problems)
	s.add("the publishers with the role read", finding.EventsLost, n.denials.problems)
	s.add("the events of former members", finding.EventsStranded, n.handover.Problems)
	s.add("an earlier --spool-dir", finding.EventsStranded, n.formerSpools.problems)
	s.add("--seed-routes", finding.Routes, n.files.seed.Problems)
	s.add("--probe", finding.Routes, func() []string { return unlessEmpty(n.prober.Problem()) })
	s.add("the RMR relay", finding.Relay, n.relayProblems)

	s.add("the listeners", finding.Insecure, func() []string { return n.options.listenerWarnings(view()) })
	s.add("the Ice clients that were refused", finding.Denied, n.gate.secure.warnings)
	s.addMixed("the Ice events without a topic", n.ice.Findings)
	s.add("the hand-overs", finding.Backlog, n.handover.Warnings)
	s.add("the oneway subscribers", finding.Backlog, n.sender.Warnings)
	s.add("the backlogs of links", finding.Backlog, n.linkGrowth.warnings)
	s.add("the Ice settings", finding.Advice, n.iceWarnings)
	s.add("the clients' credentials", finding.Expiring, n.keeper.Warnings)
	s.add("the directories that were set aside", finding.Advice, n.setAsideWarnings)
	return nil
}

// findings returns this node's problems and warnings, for its report and its metrics.
func (n *Node) findings() finding.List {
	return append(n.cluster.Findings(), n.status.read()...)
}

// clusterProblems returns what this node finds when it collects the status. The reports of the others are added to that.
func (n *Node) clusterProblems(ctx context.Context, st cluster.Status) []api.StatusFinding {
	return slices.Concat(
		findingValues(st.Findings), // cluster.Node.Findings, and unreachable members
		slices.DeleteFunc(findingValues(n.status.read()), func(f api.StatusFinding) bool { return f.Warning }),
		nodeProblems(n.handover.HeldBy(ctx, unreachable(st.Members))...), // the events that those members hold
		nodeProblems(toleranceProblems(st.Members)...),
	)
}

// clusterWarnings returns the warnings of all nodes, and those that belong to none.
func (n *Node) clusterWarnings(nodes []api.NodeReport) []api.StatusFinding {
	all := mergeWarnings(nodes)
	for _, text := range n.linkWarnings() {
		all = append(all, api.StatusFinding{Warning: true, Text: text})
	}
	return all
}

func (n *Node) relayProblems() []string {
	messages := n.relay.Stats()
	all := unlessEmpty(messages.Problem())
	for _, a := range messages.Alarms {
		if a.Raised {
			all = append(all, fmt.Sprintf("RMR application %s says: %s (since %s)",
				a.Source, strconv.QuoteToGraphic(a.Text), a.At.UTC().Format(time.RFC3339)))
		}
	}
	return all
}

func unlessEmpty(text string) []string {
	if text == "" {
		return nil
	}
	return []string{text}
}
