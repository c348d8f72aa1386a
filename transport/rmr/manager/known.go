package manager

import (
	"slices"
	"strings"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/routing/derive"
	"floe/topics/brief"
	"floe/transport/internal/appaddr"
)

// platformPrefix starts the names of the Services of a stock RIC's platform. Some of them, such as a new E2 termination
// and the alarm manager, request a table without being in any list, and rtmgr serves them.
const platformPrefix = "service-ricplt-"

// isKnown reports whether an app is listed. The host name of an inventory entry also covers the other processes of that
// host, as with rtmgr.
func isKnown(v *fsm.View, name string, control []string) bool {
	return isListed(v, name, control) || isHostAnnounced(v, name, control)
}

// isListed reports whether an app belongs to the RIC's platform, is in its inventory, or was added as a listener.
func isListed(v *fsm.View, name string, control []string) bool {
	announced := func(endpoint string) bool { return isAnnounced(v, endpoint) }
	listener := func(address string) bool { return slices.Contains(v.Listeners, address) }
	endpoints := appaddr.Endpoints(fsm.App{Name: name, Control: control})
	return strings.HasPrefix(name, platformPrefix) || slices.ContainsFunc(endpoints, announced) || slices.ContainsFunc(control, listener)
}

// isKnownOnlyByHost reports whether an app is served only because an entry of the RIC inventory has its host name.
func (c *Config) isKnownOnlyByHost(v *fsm.View, name string, control []string) bool {
	return (c.inRIC(v) || c.KnownOnly) && !isListed(v, name, control) && isHostAnnounced(v, name, control)
}

// isHostAnnounced reports whether an entry of the RIC inventory has one of an app's host names.
func isHostAnnounced(v *fsm.View, name string, control []string) bool {
	programs := v.Routes.Facts.Programs()
	for _, endpoint := range appaddr.Endpoints(fsm.App{Name: name, Control: control}) {
		for _, separator := range []string{".", ":"} {
			prefix := shortHostName(endpoint) + separator
			i, _ := slices.BinarySearch(programs, prefix)
			for ; i < len(programs) && strings.HasPrefix(programs[i], prefix); i++ {
				if haveSameHostName(programs[i], endpoint) {
					return true
				}
			}
		}
	}
	return false
}

// haveSameHostName reports whether two endpoints have host names that are equal, or of which one adds labels to the other. A
// Service can be named with or without its namespace and domain.
func haveSameHostName(a, b string) bool {
	if !hasHostName(a) || !hasHostName(b) {
		return false
	}
	a, b = appaddr.Host(a)+".", appaddr.Host(b)+"."
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

// shortHostName returns an endpoint's host name up to the first dot. It returns "" for an IP address, because unrelated
// programs share a machine.
func shortHostName(endpoint string) string {
	if !hasHostName(endpoint) {
		return ""
	}
	name, _, _ := strings.Cut(appaddr.Host(endpoint), ".")
	return name
}

// unwanted reports whether the session must forget its app instead of dialing it, as it may have restarted on its seed file.
func (s *session) unwanted(in *inputs) bool {
	if s.listenOnly {
		return false
	}
	if s.cfg.KnownOnly {
		return !isKnown(in.view, s.name, s.control)
	}
	return in.undeployed && s.cfg.isEndedXApp(in.view, in.app)
}

// noteUndeployed records the apps that have left the inventory between two views. Every node does so, because any may
// serve them next.
func (m *Manager) noteUndeployed(old, v *fsm.View) {
	if slices.Equal(old.Routes.Facts.Programs(), v.Routes.Facts.Programs()) {
		return
	}
	for ref := range m.undeployed.Range {
		if a, _ := v.App(ref.(fsm.AppRef).Name); ref != refOf(a) {
			m.undeployed.Delete(ref)
		}
	}
	for _, a := range v.Apps {
		if !isKnown(v, a.Name, a.Addresses()) && isKnown(old, a.Name, a.Addresses()) {
			m.undeployed.Store(refOf(a), true)
		}
	}
}

func refOf(a fsm.App) fsm.AppRef { return fsm.AppRef{Name: a.Name, Serial: a.Serial} }

// wasUndeployed reports whether an app was registered earlier, and so does not depend on a seed file. After a restart of
// this node, only the inventory's exceptions show that.
func (m *Manager) wasUndeployed(v *fsm.View, a fsm.App) bool {
	_, seen := m.undeployed.Load(refOf(a))
	endpoints := appaddr.Endpoints(fsm.App{Name: a.Name, Control: a.Addresses()})
	return seen || slices.ContainsFunc(v.Routes.Facts.Exceptions(), func(e derive.Exception) bool {
		undeployment := e.Item.Kind == derive.XAppItem || e.State == derive.Orphaned
		return undeployment && (slices.Contains(endpoints, e.Item.Endpoint) || haveSameHostName(a.Endpoint(), e.Item.Endpoint))
	})
}

// hasForgottenSubscription reports whether an app of the RIC inventory has a subscription that lost its routes when the
// app was forgotten.
func hasForgottenSubscription(v *fsm.View, a fsm.App) bool {
	endpoints := appaddr.Endpoints(a)
	return slices.ContainsFunc(v.Routes.Facts.Exceptions(), func(e derive.Exception) bool {
		return e.State == derive.Orphaned && slices.Contains(endpoints, e.Item.Endpoint) && isAnnounced(v, e.Item.Endpoint)
	})
}

// Warnings describes states that an operator may have intended, but should know about.
func (m *Manager) Warnings() []string { return m.codedWarnings().Warnings() }

// Findings returns the texts of [Manager.Problems] and [Manager.Warnings] with their codes. It also reports routes that are
// held back for [Config.AwaitedFile].
func (m *Manager) Findings() finding.List {
	all := finding.Of(finding.AppUnreachable, m.Problems()...)
	v := m.cfg.Cluster.View()
	if file := m.cfg.AwaitedFile(v); file != "" {
		all.Add(finding.Routes, "RMR applications get no table, and use their seed files or wait, until "+file+
			" is loaded; correct that file, and restart its node unless it is a --routes-file, or add routes with floe routes load")
	}
	return append(all, m.codedWarnings()...)
}

func (m *Manager) codedWarnings() (all finding.List) {
	v := m.cfg.Cluster.View()
	if v.Distribution.Copy {
		return finding.Of(finding.Standby, "this cluster is a restored copy whose original may still run, so it is in standby and sends no "+
			"route tables and no events to Ice subscribers, queue groups or links; to take over, stop the original and run floe routes standby off")
	}
	if m.inStandby() {
		return finding.Of(finding.Standby, "the route manager is in standby and sends no tables; "+
			"check them with floe routes compare, stop rtmgr, and run floe routes standby off")
	}
	if m.cfg.Standby && v.Distribution.Switched == 0 {
		all.Add(finding.Advice, "--rtg-standby is ignored, because the cluster already served RMR applications; "+
			"run floe routes standby on to stop sending tables")
	}
	inRIC := m.cfg.inRIC(v)
	var unregistered, forgotten, doubtful, sharing, displaced []string
	sharesPort := sharingControlPort(v.Apps)
	for _, a := range v.Apps {
		d := m.driver(a.Name)
		if d != nil && d.status.Load().foreignAnswers {
			displaced = append(displaced, a.Name)
		}
		if d == nil || !d.status.Load().connected {
			continue
		}
		if inRIC && !m.cfg.KnownOnly && !a.Dialed && !isKnown(v, a.Name, a.Addresses()) && !m.wasUndeployed(v, a) {
			unregistered = append(unregistered, a.Name)
		}
		if hasForgottenSubscription(v, a) {
			forgotten = append(forgotten, a.Name)
		}
		if sharesPort[a.Name] {
			sharing = append(sharing, a.Name)
		}
		if d.status.Load().mayHoldDeleted {
			doubtful = append(doubtful, a.Name)
		}
	}
	if len(unregistered) > 0 {
		all.Add(finding.Advice, "RMR applications that are not registered with appmgr got the platform's table in place of their "+
			"seed files; register them, or restart them with RMR_RTG_SVC=-1 to keep those files: "+brief.List(unregistered, brief.Usual))
	}
	m.reportIgnored(v, &all)
	m.reportEnded(v, &all)
	if len(forgotten) > 0 {
		all.Add(finding.Advice, "xApps are running, but their forgotten subscriptions have no routes; "+
			"let them register or subscribe again: "+brief.List(forgotten, brief.Usual))
	}
	if len(sharing) > 0 {
		all.Add(finding.Advice, "RMR applications share their control port with another, so they can miss route changes and still show as current; "+
			"give each its own RMR_CTL_PORT, and remove a stopped one with floe routes forget --force NAME: "+brief.List(sharing, brief.Usual))
	}
	if len(displaced) > 0 {
		all.Add(finding.Advice, "processes with another cluster's route table have the addresses of RMR applications, and get no tables "+
			"(see floe routes apps); remove these applications with floe routes forget NAME, and restart such a process if it belongs here: "+
			brief.List(displaced, brief.Usual))
	}
	if len(doubtful) > 0 {
		all.Add(finding.Advice, deletedMEIDsHint+": "+brief.List(doubtful, brief.Usual))
	}
	return all
}

const deletedMEIDsHint = "RMR applications may hold deleted MEIDs that floe no longer remembers; " +
	"restart those that had a table before floe dialed them"
