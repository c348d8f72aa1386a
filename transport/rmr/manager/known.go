package manager

import (
	"net"
	"slices"
	"strings"

	"floe/fsm"
	"floe/transport/internal/brief"
)

// platformPrefix starts the names of the Services of a stock RIC's platform. Some of them, such as a new E2 termination
// and the alarm manager, request a table without being in any list, and rtmgr serves them.
const platformPrefix = "service-ricplt-"

// endpointsOf returns the data endpoints that may lead to an app: its name, and the host of each control address with
// the port in its name.
func endpointsOf(name string, control []string) []string {
	all := []string{endpointOf(name)}
	_, port, err := net.SplitHostPort(all[0])
	if err != nil {
		return all
	}
	for _, address := range control {
		if host, _, err := net.SplitHostPort(address); err == nil {
			all = append(all, net.JoinHostPort(host, port))
		}
	}
	return all
}

// isKnown reports whether an app belongs to the RIC's platform, is in its inventory, or was added as a listener.
func isKnown(v *fsm.View, name string, control []string) bool {
	announced := func(endpoint string) bool { return isAnnounced(v, endpoint) }
	listener := func(address string) bool { return slices.Contains(v.Listeners, address) }
	return strings.HasPrefix(name, platformPrefix) || slices.ContainsFunc(endpointsOf(name, control), announced) ||
		slices.ContainsFunc(control, listener)
}

// unwanted reports whether the session must not dial its app, which may have restarted on its seed file.
func (s *session) unwanted(in *inputs) bool {
	return s.cfg.KnownOnly && !s.listenOnly && !isKnown(in.view, s.name, s.control)
}

// Warnings describes states that an operator may have intended, but should know about.
func (m *Manager) Warnings() (all []string) {
	v := m.cfg.Group.View()
	if v.Distribution.Standby {
		return []string{"the route manager is in standby and sends no tables; " +
			"check them with floe routes compare, stop rtmgr, and run floe routes standby off"}
	}
	inRIC := !v.Routes.Facts.Config().Empty()
	var unregistered, doubtful []string
	for _, a := range v.Apps {
		d := m.driver(a.Name)
		if d == nil || !d.status.Load().connected {
			continue
		}
		if inRIC && !m.cfg.KnownOnly && !a.Dialed && !isKnown(v, a.Name, a.Control) {
			unregistered = append(unregistered, a.Name)
		}
		if d.status.Load().mayHoldDeleted {
			doubtful = append(doubtful, a.Name)
		}
	}
	if len(unregistered) > 0 {
		all = append(all, "RMR applications that are not registered with appmgr got the platform's table in place of their "+
			"seed files; register them, or set --rtg-known-only and restart them: "+brief.Join(unregistered, ", "))
	}
	if len(doubtful) > 0 {
		all = append(all, deletedMEIDsHint+": "+brief.Join(doubtful, ", "))
	}
	return all
}

const deletedMEIDsHint = "RMR applications may hold deleted MEIDs that floe no longer remembers; " +
	"restart those that had a table before floe dialed them"
