package manager

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/routing/derive"
	"floe/topics/brief"
)

// AppStatus describes the table delivery to one app.
type AppStatus struct {
	Name    string `json:"name"`    // HOST:PORT at which the app receives messages
	Address string `json:"address"` // control address, at which the app receives tables
	Node    string `json:"node"`    // the node that serves the app
	// VersionSent and VersionAcked are table versions, or 0 if there is none.
	VersionSent  uint64 `json:"version_sent"`
	VersionAcked uint64 `json:"version_acked"`
	// AgeSeconds is the time since the app's last acknowledgement or, if there is none, since its request.
	AgeSeconds float64 `json:"age_seconds"`
	// Error is the last failure. The next acknowledgement clears it.
	Error string `json:"error"`
	// Connected reports whether the serving node has a connection to the app.
	Connected bool `json:"connected"`
	// Mute reports that a listen-only app took a table on this connection, and neither acknowledged nor refused it.
	Mute bool `json:"mute,omitempty"`
	// State is "current", "behind", "no-table", "unreachable" or "standby". Only AllApps sets it.
	State string `json:"state,omitempty"`
	// SentAt and AckedAt are the times of the last push and acknowledgement, or zero if this node has seen none.
	SentAt  time.Time `json:"sent_at,omitzero"`
	AckedAt time.Time `json:"acked_at,omitzero"`
	// Source and SourceIP are the name and the IP address in the last acknowledgement on the current connection. Both
	// have the control port.
	Source   string `json:"source,omitempty"`
	SourceIP string `json:"source_ip,omitempty"`
	// Alias is the app that gets the tables in place of this listen-only app, because both lead to one process.
	Alias string `json:"alias,omitempty"`
	// StandIn is the host name of another process that has the app's address, and gets its tables.
	StandIn string `json:"stand_in,omitempty"`
}

// unreachablePrefix starts the Error of an app that dials do not reach. It must not change: Manager.Unreachable
// decides wait=applied by it, also in the reports of other nodes and releases, and the trace's ownerDisconnection goes by it.
const unreachablePrefix = "unreachable: "

// status is a session's contribution to AppStatus.
type status struct {
	address         string
	connected       bool
	sent, acked     uint64
	sentAt, ackedAt time.Time
	err             string
	peerStatus

	mute           bool   // see AppStatus.Mute
	alias          string // the app whose progress this listen-only app mirrors
	read           uint64 // the last version that the app read without acknowledging it; 0 once it acknowledges
	promptAcks     uint64 // the number of tables that were acknowledged, or read, within promptAck
	mayHoldDeleted bool   // the app may hold deleted MEIDs whose tombstones were dropped
}

// Apps returns the apps that this node serves, sorted by name.
func (m *Manager) Apps() []AppStatus {
	out := []AppStatus{}
	now := time.Now()
	for _, a := range m.cfg.Cluster.View().Apps {
		if a.Node != m.node {
			continue
		}
		st := replicatedStatus(a, now)
		if d := m.driver(a.Name); d != nil {
			st.merge(*d.status.Load(), now)
		}
		out = append(out, st)
	}
	return out
}

// ExpectedApps is like [Manager.Apps], but omits the disconnected apps that need not return.
func (m *Manager) ExpectedApps() []AppStatus {
	v := m.cfg.Cluster.View()
	return slices.DeleteFunc(m.Apps(), func(st AppStatus) bool {
		a, found := v.App(st.Name)
		return found && !st.Connected && (!m.isExpected(v, a) || m.IsEndedGuest(v, a))
	})
}

// IsEndedGuest reports whether an app has vacated its addresses, and is a guest: a process that is known only by its host
// name, such as a tool in an xApp's pod. Nothing says that a guest should return. Its record stays all the same, so that the
// status names one that a sidecar's restart has only cut off.
func (m *Manager) IsEndedGuest(v *fsm.View, a fsm.App) bool {
	return len(a.Vacated) > 0 && m.cfg.isKnownOnlyByHost(v, a.Name, a.Addresses())
}

// isExpected reports whether a disconnected app should return: it is not an undeployed xApp or a replica that another has
// outlived, and no listen-only app has taken its place.
func (m *Manager) isExpected(v *fsm.View, a fsm.App) bool {
	undeployed := !isKnown(v, a.Name, a.Addresses()) && m.wasUndeployed(v, a)
	return !undeployed && !m.isOutlived(v, a) && !m.addresses.Load().continuesAsListener(a)
}

// isOutlived reports whether another replica of a disconnected app has shown a later sign of life.
func (m *Manager) isOutlived(v *fsm.View, a fsm.App) bool {
	if d := m.driver(a.Name); d != nil && d.status.Load().siblingAnswers {
		return true
	}
	return hasNewerReplica(v, a)
}

// hasNewerReplica reports whether another replica of an app has acknowledged a newer table.
func hasNewerReplica(v *fsm.View, a fsm.App) bool {
	return slices.ContainsFunc(v.Replicas(a.Endpoint()), func(other fsm.App) bool { return other.Acked > a.Acked })
}

// replicatedStatus returns the part of an app's status that is in the replicated state.
func replicatedStatus(a fsm.App, now time.Time) AppStatus {
	st := AppStatus{Name: a.Name, Address: first(a.Addresses()), Node: a.Node, VersionSent: a.Acked, VersionAcked: a.Acked}
	if a.Asked > 0 {
		st.AgeSeconds = max(0, now.Sub(time.Unix(0, a.Asked)).Seconds())
	}
	return st
}

func (a *AppStatus) merge(s status, now time.Time) {
	a.VersionAcked = max(a.VersionAcked, s.acked)
	// A version that does not affect the app is marked as acknowledged without being sent. Report it as sent too, so
	// that VersionSent is never below VersionAcked.
	a.VersionSent = max(s.sent, a.VersionAcked)
	a.Connected, a.Error, a.SentAt, a.AckedAt = s.connected, s.err, s.sentAt, s.ackedAt
	a.Mute = s.mute
	a.Source = s.source.name
	a.SourceIP = s.source.ip
	a.Alias = s.alias
	a.StandIn = s.standIn
	if s.address != "" {
		a.Address = s.address
	}
	if !s.ackedAt.IsZero() {
		a.AgeSeconds = now.Sub(s.ackedAt).Seconds()
	}
}

func (a *AppStatus) state(v *fsm.View) string {
	switch {
	case v.Distribution.Standby:
		return "standby"
	case !a.Connected && a.Error != "", a.StandIn != "":
		return "unreachable"
	case a.VersionAcked == 0 && !a.Mute: // a disconnection erases what a listen-only app has acknowledged
		return "no-table"
	case a.VersionAcked < v.TableVersion():
		return "behind"
	}
	return "current"
}

// handleApps handles appsMethod.
func (m *Manager) handleApps(context.Context, string, []byte) ([]byte, error) {
	return json.Marshal(m.Apps())
}

// gatherTimeout limits how long AllApps waits for other nodes.
const gatherTimeout = 2 * time.Second

// AllApps collects the status of all apps from the nodes that serve them, sorted by name. If a node does not respond,
// its apps show only the replicated state and an Error. AllApps takes at most 2 s and needs no leader.
func (m *Manager) AllApps(ctx context.Context) []AppStatus {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	v := m.cfg.Cluster.View()
	out := []AppStatus{}
	reported, failed := m.gather(ctx, v)
	for _, a := range v.Apps {
		st, ok := reported[a.Name]
		if a.Node == "" {
			st = replicatedStatus(a, time.Now())
		} else if !ok || st.Node != a.Node {
			st = replicatedStatus(a, time.Now())
			st.Error = fmt.Sprintf("node %s does not know of it yet", a.Node)
			if err := failed[a.Node]; err != nil {
				st.Error = fmt.Sprintf("node %s does not answer: %v", a.Node, err)
			}
		}
		if st.StandIn != "" && st.Error == "" {
			st.Error = fmt.Sprintf(unreachablePrefix+"%q answers at %s, and gets the tables", st.StandIn, st.Address)
		}
		st.State = st.state(v)
		out = append(out, st)
	}
	slices.SortFunc(out, func(a, b AppStatus) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Unreachable returns the apps that their nodes have dialed in vain. It takes as long as [Manager.AllApps].
func (m *Manager) Unreachable(ctx context.Context) (names []string) {
	for _, st := range m.AllApps(ctx) {
		if strings.HasPrefix(st.Error, unreachablePrefix) {
			names = append(names, st.Name)
		}
	}
	return names
}

func (m *Manager) gather(ctx context.Context, v *fsm.View) (reported map[string]AppStatus, failed map[string]error) {
	reported, failed = map[string]AppStatus{}, map[string]error{}
	called := map[string]bool{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, a := range v.Apps {
		if a.Node == "" || called[a.Node] {
			continue
		}
		called[a.Node] = true
		wg.Go(func() {
			list, err := m.appsOf(ctx, a.Node)
			mu.Lock()
			defer mu.Unlock()
			failed[a.Node] = err
			for _, st := range list {
				reported[st.Name] = st
			}
		})
	}
	wg.Wait()
	return reported, failed
}

// appsOf returns the status of the apps that a node serves.
func (m *Manager) appsOf(ctx context.Context, node string) (list []AppStatus, err error) {
	b, err := m.cfg.Cluster.Call(ctx, node, appsMethod, nil)
	if err == nil {
		err = json.Unmarshal(b, &list)
	}
	return list, err
}

type counters struct {
	requests, pushes, acks, refusals, unanswered, badInput atomic.Uint64
}

// Stats holds the counters since the Manager was created.
type Stats struct {
	// These count accepted table requests, tables and updates sent, acknowledgements received, negative
	// acknowledgements, and tables that were not acknowledged in time.
	Requests, Pushes, Acks, Refusals, Unanswered uint64
	// BadInput counts refused messages and connections closed for bad input. RefusedConns counts connections over the
	// limit.
	BadInput, RefusedConns uint64
	// Connections and Sessions are the current numbers of open connections and of apps that this node handles.
	Connections, Sessions int
}

// Stats returns the counters.
func (m *Manager) Stats() Stats {
	c := &m.counters
	m.mu.Lock()
	defer m.mu.Unlock()
	return Stats{
		Requests: c.requests.Load(), Pushes: c.pushes.Load(), Acks: c.acks.Load(), Refusals: c.refusals.Load(),
		Unanswered: c.unanswered.Load(), BadInput: c.badInput.Load(), RefusedConns: m.gate.Stats().Refused,
		Connections: len(m.conns), Sessions: len(m.sessions),
	}
}

// Problems describes why apps lack a route table, and names each receiver that the probes found silent once.
func Problems(v *fsm.View) []string { return Findings(v).Problems() }

// Findings returns the texts of [Problems] with their codes. The trace's ownerProblems finds endpoints in the texts with
// the code AppUnreachable, between spaces, commas and semicolons.
func Findings(v *fsm.View) (all finding.List) {
	var waiting []string
	if v.Routes.MapOnly && v.Routes.State().MEIDs.Len() > 0 {
		all.Add(finding.Routes, "there are RANs but no routes, so no table is sent: use --nbi-config, --routes-file or floe routes load")
	}
	for _, a := range v.Apps {
		if a.Dialed && a.Acked == 0 && !v.Distribution.Standby && !lostItsRoutes(v, a.Name) {
			waiting = append(waiting, a.Name)
		}
	}
	if len(waiting) > 0 {
		all.Add(finding.AppUnreachable, "RMR applications have not acknowledged a route table; they may be down, or run with "+
			"RMR_RTG_SVC=-1 (see floe routes apps): "+brief.List(waiting, brief.Usual))
	}
	reportOmittedTopics(v, &all)
	blocking := blockingReceivers(v)
	withdrawn := slices.DeleteFunc(slices.Clone(v.Routes.Facts.Unreachable()), func(e string) bool { return slices.Contains(blocking, e) })
	if len(withdrawn) > 0 {
		all.Add(finding.AppUnreachable, "unreachable applications get no copies from derived routes, until they return; "+
			"if one will not, remove it at appmgr or e2mgr, or its subscriptions with floe routes forget HOST:PORT: "+
			brief.List(withdrawn, brief.Usual))
	}
	if len(blocking) > 0 {
		all.Add(finding.AppUnreachable, "routes still lead to unreachable applications, so each message can block its sender for seconds; "+
			"start them, or change those routes (see floe routes show): "+brief.List(blocking, brief.Usual))
	}
	return all
}

// lostItsRoutes reports whether routes to an app were removed because it is unreachable. The status reports that problem,
// and need not add that the app gets no tables.
func lostItsRoutes(v *fsm.View, app string) bool {
	facts := v.Routes.Facts
	return slices.Contains(facts.Unreachable(), app) || facts.Is(derive.Item{Kind: derive.XAppItem, Endpoint: app}, derive.Withheld)
}

// blockingReceivers returns the unreachable applications of the RIC that stay in the tables, as in a manual or loaded route.
func blockingReceivers(v *fsm.View) []string {
	unreachable := v.Routes.Facts.Unreachable()
	if len(unreachable) == 0 {
		return nil
	}
	probed, found := rewriter{dead: v.Distribution.Dead}, map[string]bool{}
	for e := range v.Routes.State().Table.Unsorted() {
		for _, group := range e.Groups {
			for _, endpoint := range probed.withoutDead(group) {
				if _, is := slices.BinarySearch(unreachable, endpoint); is {
					found[endpoint] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// Problems names the apps of the RIC inventory that once requested a table from this node, and are unreachable now.
func (m *Manager) Problems() []string {
	v := m.cfg.Cluster.View()
	var lost []string
	for _, endpoint := range v.Routes.Facts.Programs() {
		a, known := v.App(endpoint)
		if d := m.driver(endpoint); known && !a.Dialed && a.Node == m.node && d != nil {
			if s := d.status.Load(); !s.connected && s.err != "" && !lostItsRoutes(v, endpoint) && !m.isOutlived(v, a) {
				lost = append(lost, endpoint)
			}
		}
	}
	if len(lost) == 0 || v.Distribution.Standby {
		return nil
	}
	return []string{"RMR applications of the RIC are unreachable (see floe routes apps): " + brief.List(lost, brief.Usual)}
}
