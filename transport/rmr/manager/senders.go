package manager

import (
	"maps"
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/transport/internal/appaddr"
)

// senders indexes the sender names that route entries are restricted to, and records which names belong to registered
// apps. An entry that is restricted to other registered apps can be omitted from an app's table. An entry with an
// unknown sender goes to every app, because any app may have that sender as a local address that floe does not know.
type senders struct {
	table *routing.Table
	apps  []fsm.App
	keys  []routing.Key   // keys that have sender-restricted entries
	all   map[string]bool // every sender name in the table
	known map[string]bool // the senders that are the name or an address of a registered app
}

func newSenders(table *routing.Table, apps []fsm.App) *senders {
	s := &senders{table: table, all: map[string]bool{}}
	for e := range table.Unsorted() {
		if e.General() {
			continue
		}
		s.keys = append(s.keys, e.Key)
		for _, name := range e.Senders {
			s.all[name] = true
		}
	}
	slices.SortFunc(s.keys, routing.Key.Compare)
	s.keys = slices.Compact(s.keys)
	s.matchApps(apps)
	return s
}

func (s *senders) matchApps(apps []fsm.App) {
	s.apps, s.known = apps, map[string]bool{}
	if len(s.all) == 0 {
		return
	}
	for _, a := range apps {
		if a.Dialed {
			continue // a listen-only app may be another app under a second name
		}
		for _, name := range s.matching(a.Name, a.Control) {
			s.known[name] = true
		}
	}
}

// update returns the senders for a later state, or s if nothing changed.
func (s *senders) update(table *routing.Table, apps []fsm.App) *senders {
	if table != s.table {
		return newSenders(table, apps)
	}
	if sameSlice(apps, s.apps) {
		return s
	}
	next := &senders{table: table, keys: s.keys, all: s.all}
	next.matchApps(apps)
	if maps.Equal(next.known, s.known) {
		return s
	}
	return next
}

// lostAny reports whether some sender belonged to a registered app in old, but does not in s.
func (s *senders) lostAny(old *senders) bool {
	for name := range old.known {
		if !s.known[name] {
			return true
		}
	}
	return false
}

// matching returns the sender names that refer to an app.
func (s *senders) matching(name string, control []string) []string {
	if len(s.all) == 0 {
		return nil
	}
	return slices.DeleteFunc(appaddr.Endpoints(fsm.App{Name: name, Control: control}), func(sender string) bool { return !s.all[sender] })
}

// restricts reports whether key has sender-restricted entries.
func (s *senders) restricts(key routing.Key) bool {
	_, found := slices.BinarySearchFunc(s.keys, key, routing.Key.Compare)
	return found
}

// onHosts returns the sender names of registered apps with one of the given hosts.
func (s *senders) onHosts(hosts ...string) (names []string) {
	for name := range s.known {
		if slices.Contains(hosts, appaddr.Host(name)) {
			names = append(names, name)
		}
	}
	return names
}

// audience returns the senders that the connection's peer may be. A dial can reach any app with that address: a mute one
// does not say which it is, and two programs on one host acknowledge under the same name.
func (s *session) audience(in *inputs, snapshots ...*snapshot) audience {
	if s.listenOnly {
		return audience{allEntries: true}
	}

	var to audience
	c := s.conn
	for _, snap := range snapshots {
		to.own = append(to.own, snap.senders.matching(s.name, s.control)...)
		if c.accepted || len(snap.senders.known) == 0 {
			continue
		}
		for _, a := range slices.Concat(in.book.allAt(c.remote), in.book.allAt(c.address)) {
			to.own = append(to.own, snap.senders.matching(a.Name, a.Control)...)
		}
		if c.peer.kind == standIn {
			to.own = append(to.own, snap.senders.onHosts(c.peer.name, appaddr.Host(c.source.ip))...)
		}
	}
	return to
}
