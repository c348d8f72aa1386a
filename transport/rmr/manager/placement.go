package manager

import (
	"net"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

// maxShared limits how many node addresses a table lists in one endpoint group. The RMR library ignores further
// endpoints.
const maxShared = 32

// nonVoter reports whether a node is in the Raft configuration without a vote.
func nonVoter(v *fsm.View, node string) bool { return slices.Contains(v.Servers, fsm.Server{ID: node}) }

// isVoter reports whether a node is in the Raft configuration with a vote. While a node is being removed, it still has a
// member record, but is neither a voter nor a non-voter.
func isVoter(v *fsm.View, node string) bool {
	return slices.Contains(v.Servers, fsm.Server{ID: node, Voter: true})
}

// preferVoters returns the voters among nodes, or all nodes if none votes.
func preferVoters(v *fsm.View, nodes []string) []string {
	voters := slices.DeleteFunc(slices.Clone(nodes), func(id string) bool { return !isVoter(v, id) })
	if len(voters) > 0 {
		return voters
	}
	return nodes
}

// sharedNodes returns the nodes whose address for the given listener may appear in tables that other nodes send.
func sharedNodes(v *fsm.View, listener string) []string {
	var nodes []string
	for _, m := range v.Members {
		if m.Address(listener) != "" && !v.Distribution.IsOut(m.ID) {
			nodes = append(nodes, m.ID)
		}
	}
	nodes = preferVoters(v, nodes)
	return nodes[:min(len(nodes), maxShared)]
}

// leaseholders returns the nodes that must renew a lease. These are the nodes whose failure would affect an app. Nodes
// that are marked as down ("out") are included too, because a renewal tells the leader that they are back.
func leaseholders(v *fsm.View) map[string]bool {
	nodes := holdersByRole(v)
	for i := range v.Apps {
		nodes[v.Apps[i].Node] = true
	}
	return nodes
}

// holdersByRole returns the leaseholders that need a lease even if they serve no app.
func holdersByRole(v *fsm.View) map[string]bool {
	nodes := map[string]bool{}
	inUse := v.Routes.Version > 0 || len(v.Apps) > 0
	for _, s := range v.Servers {
		if inUse && s.Voter || v.Distribution.IsOut(s.ID) {
			nodes[s.ID] = true
		}
	}
	if inUse {
		for _, id := range slices.Concat(sharedNodes(v, relayListener), sharedNodes(v, topicListener)) {
			nodes[id] = true
		}
	}
	return nodes
}

// needsLease is equivalent to leaseholders(v)[node], but avoids a map insertion for every app.
func needsLease(v *fsm.View, node string) bool {
	return slices.ContainsFunc(v.Apps, func(a fsm.App) bool { return a.Node == node }) || holdersByRole(v)[node]
}

// homes maps a host to its home node: the non-voter on that host, which should serve the host's apps. A host that runs
// a voter, or several nodes, has no home node.
type homes map[string]string

func newHomes(v *fsm.View) homes {
	h := homes{}
	for _, m := range v.Members {
		host, _, err := net.SplitHostPort(m.Address("peer"))
		if err != nil || m.Address(Listener) == "" {
			continue
		}
		if _, several := h[host]; several || !nonVoter(v, m.ID) || v.Distribution.IsOut(m.ID) {
			h[host] = ""
		} else {
			h[host] = m.ID
		}
	}
	return h
}

// of returns the home node of the app's host, or "" if there is none.
func (h homes) of(a fsm.App) string {
	for _, address := range a.Control {
		if host, _, _ := net.SplitHostPort(address); h[host] != "" {
			return h[host]
		}
	}
	return ""
}

// handOver proposes to move an app to the given node. It retries until the app's assignment has changed, whichever node
// the app ends up on.
func (m *Manager) handOver(a fsm.App, to string) {
	op := fsm.SetServing{Assign: []fsm.Assignment{{Name: a.Name, Serial: a.Serial, Node: to}}}
	for ; m.ctx.Err() == nil; wake.After(m.ctx, m.cfg.Lease/4) {
		if now, _ := m.cfg.Cluster.View().App(a.Name); now.Assigned != a.Assigned {
			return
		}
		// Propose only while the lease is valid. Afterwards the leader may have given the app to a third node.
		if left := m.lease.left(); left > 0 {
			if _, err := m.propose(m.ctx, min(left, 5*time.Second), op, origin); err != nil {
				m.log.Debug("app not handed over, trying again", "app", a.Name, "to", to, "error", err)
			}
		}
	}
}
