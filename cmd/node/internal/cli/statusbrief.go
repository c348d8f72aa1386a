package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/transport/http/api"
)

const (
	// largeCluster is the number of nodes above which status summarizes.
	largeCluster = 50
	// briefLines limits the non-voters, and the problems, that it then lists.
	briefLines = 10
)

// briefStatus shortens the status of a large cluster to the voters, the answering
// node and the non-voters that need attention. It returns a summary of the rest.
func briefStatus(st api.Status) (brief api.Status, rest string) {
	if len(st.Nodes) <= largeCluster {
		return st, ""
	}
	brief = st
	brief.Nodes = nil
	var healthy, unhealthy int
	var lag, queued, dropped uint64
	versions := map[string]bool{}
	for _, n := range st.Nodes {
		switch {
		case n.ID == st.Node || slices.ContainsFunc(st.Members, func(m api.Member) bool { return m.ID == n.ID && m.Voter }):
			brief.Nodes = append(brief.Nodes, n)
		case n.Role != "non-voter" || !n.Answers || n.Draining || len(n.Problems) > 0:
			if unhealthy++; unhealthy <= briefLines {
				brief.Nodes = append(brief.Nodes, n)
			}
		default:
			healthy++
			lag, versions[n.Version] = max(lag, n.Lag), true
			queued += n.Events.Queued + n.Messages.Queued
			dropped += n.Events.Dropped + n.Messages.Dropped
		}
	}
	if more := len(st.Problems) - briefLines; more > 1 {
		brief.Problems = append(slices.Clone(st.Problems[:briefLines]), fmt.Sprintf("and %d more", more))
	}
	var parts []string
	if unhealthy > briefLines {
		parts = append(parts, fmt.Sprintf("%d with problems", unhealthy-briefLines))
	}
	if healthy > 0 {
		parts = append(parts, fmt.Sprintf("%d healthy (%s; lag up to %d, %d queued, %d dropped)",
			healthy, strings.Join(slices.Sorted(maps.Keys(versions)), ", "), lag, queued, dropped))
	}
	return brief, strings.Join(parts, ", ")
}
