package manager

import (
	"context"
	"slices"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/topics/brief"
	"floe/transport/internal/appaddr"
)

// This file leaves the unregistered apps of a RIC on their seed tables. A request does not show whether its sender has
// one, so the rule is rtmgr's: the name of an unknown app must resolve, and must not be that of an xApp.

const (
	// xAppMark is part of the names that a stock RIC gives to xApps and their Services.
	xAppMark = "ricxapp"
	// requestInterval is the library's default time between two requests.
	requestInterval = 5 * time.Second
)

// inRIC reports whether the cluster manages a RIC. A request can arrive before the state has the node's configuration.
func (c *Config) inRIC(v *fsm.View) bool { return c.RIC || !v.Routes.Facts.Config().Empty() }

// isUnregisteredXApp reports whether an app of a RIC has the name of an xApp, and is unknown.
func (c *Config) isUnregisteredXApp(v *fsm.View, name string, control []string) bool {
	return c.inRIC(v) && strings.Contains(name, xAppMark) && !isKnown(v, name, control)
}

// isEndedXApp reports whether a record is that of an unregistered xApp that has vacated its addresses.
func (c *Config) isEndedXApp(v *fsm.View, a fsm.App) bool {
	return len(a.Vacated) > 0 && c.isUnregisteredXApp(v, a.Name, a.Addresses())
}

// mustRegister reports whether an app's request has to be ignored until the app is known. It may wait for the resolver.
func (m *Manager) mustRegister(v *fsm.View, name string, control []string) bool {
	if !m.cfg.inRIC(v) || isKnown(v, name, control) {
		return false
	}
	if m.cfg.isUnregisteredXApp(v, name, control) {
		return true
	}

	ctx, cancel := context.WithTimeout(m.ctx, m.cfg.DialTimeout)
	defer cancel()
	_, err := m.cfg.Resolve(ctx, appaddr.Host(name))
	return err != nil
}

// ignoredRequest is the latest request on a connection, if mustRegister has refused it.
type ignoredRequest struct {
	tableRequest
	name string
	at   time.Time
	// until is when the next request is overdue. The app has then got a table in another way, such as by a dial of its
	// Service, and keeps the connection open all the same.
	until time.Time
}

// ignore keeps a request until its app is known, or its connection closes.
func (m *Manager) ignore(name string, r tableRequest) {
	now := time.Now()
	interval := requestInterval
	if previous, found := m.ignored.Load(r.conn); found {
		interval = max(interval, now.Sub(previous.(ignoredRequest).at))
	}

	kept := ignoredRequest{tableRequest: r, name: name, at: now, until: now.Add(2 * interval)}
	m.ignored.Store(r.conn, kept)
	v := m.cfg.Cluster.View() // the state may have changed during the lookup
	m.serveIfKnown(v, kept)
	m.forgetPredecessor(v, name)
}

// forgetPredecessor forgets an app that has ended, now that the request of its next process is ignored. Until then the record
// lets the status name an app that may only be cut off.
func (m *Manager) forgetPredecessor(v *fsm.View, name string) {
	a, _ := v.App(name)
	if len(a.Vacated) == 0 {
		return
	}

	op := fsm.ForgetApps{Apps: []fsm.AppRef{refOf(a)}, Reason: "it has restarted, and is not in the RIC inventory"}
	m.spawn(func() {
		if !m.isConnected(m.ctx, a) { // its host name may have led to it, before the resolver failed
			m.forget(name, op, m.cfg.Presence.Since())
		}
	})
}

// ignoredRequests yields the kept requests, and drops those whose connections a session has taken.
func (m *Manager) ignoredRequests(yield func(ignoredRequest) bool) {
	for _, kept := range m.ignored.Range {
		r := kept.(ignoredRequest)
		if r.conn.wasTaken() {
			m.ignored.Delete(r.conn)
		} else if !yield(r) {
			return
		}
	}
}

// serveIfKnown passes an ignored request to its session once the app is known. It must not wait for the next request. A
// known app is also dialed, and would then stop requesting; it would lose that listen-only record to any replica's request.
//
// A session keeps only the latest of several replicas' requests, so this must be repeated at each change of the state.
func (m *Manager) serveIfKnown(v *fsm.View, r ignoredRequest) {
	if isKnown(v, r.name, r.control) {
		m.post(m.sessionName(r.name, r.control), &r.tableRequest)
	}
}

// reportIgnored adds a warning that names the apps whose requests this node ignores.
func (m *Manager) reportIgnored(v *fsm.View, all *finding.List) {
	var ignored []string
	for r := range m.ignoredRequests {
		if time.Now().Before(r.until) && len(r.control) > 0 && !isKnown(v, r.name, r.control) {
			// The last address has the app's name, which outlasts a pod's IP address.
			ignored = append(ignored, withListenerCommand(r.name, r.control[len(r.control)-1]))
		}
	}
	if len(ignored) == 0 {
		return
	}

	slices.Sort(ignored)
	all.Add(finding.Advice, "RMR applications that are not registered with appmgr get no table, and use their seed files or wait; "+
		"register them, or add them as listeners: "+brief.List(slices.Compact(ignored), brief.Usual))
}

// withListenerCommand returns an app's name with the command that serves it at a control address.
func withListenerCommand(name, address string) string {
	return name + " (floe routes listeners add " + shellescape.Quote(address) + ")"
}
