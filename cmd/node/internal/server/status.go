package server

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"floe/cluster"
	"floe/transport/http/api"
	"floe/transport/nbi"
	"floe/transport/rmr/manager"
)

// This file lists every source of the problems and warnings in floe status. Each component words its own. A problem
// fails floe status --check, and a warning does not. The sources of one node must not wait for another.

// problems returns this node's problems. They follow those of consensus, membership and storage, which
// [cluster.Node.Problems] returns.
func (n *Node) problems() []string {
	v := n.cluster.View()
	return slices.Concat(
		n.hub.Problems(),                // backlogs, the spool and lost events
		n.tlsProblems(),                 // the node's certificates
		n.files.platform.Problems(),     // --nbi-config
		n.files.routes.Problems(),       // --routes-file
		n.prober.ReceiverProblems(),     // unreachable RMR applications
		nbi.Problems(v.Routes.Facts),    // the RIC inventory
		n.sources.Problems(),            // polls of the RIC's managers
		n.nbi.Problems(),                // calls from those managers
		manager.Problems(v),             // the route tables
		n.manager.Problems(),            // their distribution
		n.federation.Problems(),         // links between clusters
		n.native.Problems(),             // NATS and HTTP subscribers
		n.standing.problems(),           // the node's condition
		n.heldDrops.problems(),          // events that arrived during the start
		n.handover.Problems(),           // events that former members have stranded
		n.formerSpools.problems(),       // backlogs under an earlier --spool-dir
		n.joinProblems(),                // the spool from before a join
		n.seedProblems(),                // --seed-routes
		unlessEmpty(n.prober.Problem()), // --probe
		n.relayProblems(),               // relayed RMR messages, and alarms
	)
}

// warnings returns this node's warnings.
func (n *Node) warnings() []string {
	return slices.Concat(
		n.options.listenerWarnings(n.cluster.View()), // listeners that bypass authentication
		n.handover.Warnings(),                        // hand-overs
		n.hub.Warnings(),                             // subscribers and their backlogs
		n.sender.Warnings(),                          // oneway subscribers that accept no data
		n.linkGrowth.warnings(),                      // links that fall behind
		n.manager.Warnings(),                         // route distribution
		n.iceWarnings(),                              // the Ice listeners
		n.keeper.Warnings(),                          // the certificates of subscribers
		n.setAsideWarnings(),                         // directories that were set aside
	)
}

// clusterProblems returns what this node finds when it collects the status. The reports of the others are added to that.
func (n *Node) clusterProblems(ctx context.Context, st cluster.Status) []string {
	return slices.Concat(
		st.Problems, // cluster.Node.Problems, and unreachable members
		n.problems(),
		n.handover.HeldBy(ctx, unreachable(st.Members)), // the events that those members hold
		toleranceProblems(st.Members),
	)
}

// clusterWarnings returns the warnings of all nodes, and those that belong to none.
func (n *Node) clusterWarnings(nodes []api.NodeReport) []string {
	return append(mergeWarnings(nodes), n.linkWarnings()...)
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
