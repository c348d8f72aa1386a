package manager

import (
	"slices"
	"time"

	"floe/fsm"
)

// Replicas are processes that request under one name from different addresses, like the pods of a Deployment. The
// latest has the plain name, so an app that moves leaves no record behind. An earlier one that is still connected is
// renamed to NAME@ADDRESS.

// replicaGrace is how long a replica may be unreachable, while another one is served, before it is forgotten.
const replicaGrace = 15 * time.Second

func endpointOf(name string) string { return fsm.App{Name: name}.Endpoint() }

// asReplica returns the new name and control addresses of an app whose name a successor has taken. It omits the
// addresses that both share, because those may lead to either process.
func asReplica(name string, control, successor []string) (string, []string) {
	own := slices.DeleteFunc(slices.Clone(control), func(a string) bool { return slices.Contains(successor, a) })
	if len(own) == 0 {
		own = control
	}
	return fsm.ReplicaName(endpointOf(name), first(own)), own
}

// sessionName returns the name under which a request is served.
func (m *Manager) sessionName(name string, control []string) string {
	for _, address := range control {
		replica := fsm.ReplicaName(name, address)
		if _, known := m.cfg.Group.View().App(replica); known || m.session(replica) != nil {
			return replica
		}
	}
	return name
}

// yield hands a live connection to a replica's session when another process,
// with the control addresses of successor, takes the name.
func (s *session) yield(successor []string) {
	c := s.conn
	if c == nil || c.closed() || s.listens || slices.Equal(s.control, successor) || s.m.cfg.Group.View().Version < fsm.Version4 {
		return
	}
	if slices.Contains(successor, c.address) {
		return // it was dialled, and leads to the successor
	}
	name, control := asReplica(s.name, s.control, successor)
	if name != s.name && s.m.post(name, &tableRequest{conn: c, control: control}) {
		s.conn, s.out = nil, nil
	}
}

// superseded reports whether this is a replica that has gone while another stays.
func (s *session) superseded(now time.Time) bool {
	if !s.portClosed && now.Sub(s.heard) < replicaGrace {
		return false
	}
	v := s.m.cfg.Group.View()
	own, _ := v.App(s.name)
	return slices.ContainsFunc(v.Replicas(own.Endpoint()), func(a fsm.App) bool {
		return a.Name != s.name && (s.portClosed || a.Acked > own.Acked)
	})
}
