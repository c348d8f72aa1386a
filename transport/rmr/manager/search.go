package manager

import (
	"context"
	"fmt"
	"slices"
	"time"

	"floe/fsm"
	"floe/transport/rmr/internal/reach"
)

// A node can keep its lease and yet be unable to reach an app, because of its own firewall, routes or resolver. It then
// searches for a node that reaches the app, and hands the app over. An app that no node reaches stays, so that it expires.

const (
	// searchAfter is how long an app must be without a connection before the first search.
	searchAfter = 5 * time.Second
	// maxSearchDelay is the longest interval between two searches.
	maxSearchDelay = time.Minute
)

// searchState schedules the searches for one app.
type searchState struct {
	inFlight bool
	at       time.Time // the earliest time for the next search
	// refused is set if an address refused a connection in this round of dialing, or led to someone else. The host is then
	// reachable, and on another node a loopback address would lead to a different app.
	refused bool
}

// searchIfDue runs after a failed round of dialing.
func (s *session) searchIfDue(in *inputs) {
	refused, absent := s.search.refused, in.now.Sub(s.lastSeen)
	s.search.refused = false
	switch {
	case refused, s.search.inFlight, absent < searchAfter, in.now.Before(s.search.at):
	case in.book.homes.of(in.app) == s.node: // the other node would hand the app back
	default:
		s.search = searchState{inFlight: true, at: in.now.Add(min(absent, maxSearchDelay))}
		s.emit(searchNode{in.app})
	}
}

// onSearchResult hands the app over if it is still unreachable. As in returnHome, this node stops pushing first.
func (s *session) onSearchResult(in *inputs, r searchResult) {
	s.search.inFlight = false
	if r.node == "" || r.serial != s.serial || s.state != stateDisconnected || !s.mayPush(in) {
		return
	}
	s.handedOver = in.app.Assigned
	s.emit(handOver{in.app, r.node})
}

// search performs searchNode.
func (d *driver) search(a fsm.App) {
	result := searchResult{serial: a.Serial, node: d.m.nodeThatReaches(a)}
	select {
	case d.checked <- result:
	case <-d.done:
	}
}

// nodeThatReaches returns another serving node that can connect to the app, or "".
func (m *Manager) nodeThatReaches(a fsm.App) string {
	others := slices.DeleteFunc(sharedNodes(m.cfg.Cluster.View(), Listener), func(node string) bool { return node == m.node })
	ctx, cancel := context.WithTimeout(m.ctx, time.Duration(len(a.Control)+1)*m.cfg.DialTimeout)
	defer cancel()
	node, found := reach.First(ctx, others, func(ctx context.Context, node string) bool {
		_, err := m.cfg.Cluster.Call(ctx, node, reachMethod, []byte(a.Name))
		return err == nil
	})
	if found {
		m.warnings.WarnOf(a.Name, "this node cannot reach an app that another node reaches", "app", a.Name, "other", node)
	}
	return node
}

// handleReach handles reachMethod.
func (m *Manager) handleReach(ctx context.Context, _ string, name []byte) ([]byte, error) {
	a, _ := m.cfg.Cluster.View().App(string(name))
	addresses := slices.DeleteFunc(slices.Clone(a.Control), func(address string) bool { return m.checkControlAddress(address) != nil })
	if m.cfg.Observer.Reaches(ctx, m.cfg.DialTimeout, addresses...) {
		return nil, nil
	}
	return nil, fmt.Errorf("node %s cannot reach the app", m.node)
}
