package manager

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/transport/internal/listen"
	"floe/transport/rmr/proto"
)

// tableRequest is an app's request for its table.
type tableRequest struct {
	conn    *conn
	control []string // the addresses of the app's control port, most promising first
}

// maxRequest is the longest payload of a request.
const maxRequest = 1024

// handleMessage handles one incoming message. It accepts only requests and acknowledgements.
func (m *Manager) handleMessage(c *conn, frame []byte, msg *proto.Message) {
	var err error
	switch msg.Type {
	case proto.TypeRequest:
		err = m.handleRequest(c, frame, msg)
	case proto.TypeAck:
		m.counters.acks.Add(1)
		m.handleAck(c, msg)
	case proto.TypeTable:
		if isFromFloe(msg) {
			c.close() // a node has dialed an app at the address of a proxy, and can now try the next
			return
		}
		err = errors.New("table data: a route manager does not accept it")
	default:
		err = fmt.Errorf("message of type %d: only table requests (21) and acknowledgements (22) are accepted", msg.Type)
	}
	if err != nil {
		m.counters.badInput.Add(1)
		m.gate.WarnOf(listen.IP(c.nc), "message refused",
			"peer", c.nc.RemoteAddr(), "source", string(msg.Src), "reason", err)
	}
}

func (m *Manager) handleRequest(c *conn, frame []byte, msg *proto.Message) error {
	name, err := checkRequest(c, frame, msg)
	if err != nil {
		return err
	}
	if !m.cfg.Member() {
		c.close() // the app's next connection may resolve to another node
		return fmt.Errorf("table request from %s: this node belongs to no cluster", name)
	}
	v, control, repeated := m.cfg.Cluster.View(), controlAddresses(c, msg), c.app != ""
	c.app = name
	switch {
	case m.inStandby() || m.missedStandby(v):
		c.close() // the app's next connection may lead to the route manager in charge
		return nil
	case m.cfg.KnownOnly && !isKnown(v, name, control):
		m.logIgnored(name, repeated)
		return nil
	case !c.wasTaken() && m.mustRegister(v, name, control): // the reader of a session's connection must not wait
		m.ignore(name, tableRequest{c, control})
		m.logIgnored(name, repeated)
		return nil
	}
	if !repeated && m.cfg.isKnownOnlyByHost(v, name, control) {
		m.log.Info("app has the host name of a registered app, and gets the platform's table; "+
			"to keep a seed file, start it with RMR_RTG_SVC=-1", "app", name)
	}
	m.counters.requests.Add(1)
	posted := m.post(m.sessionName(name, control), &tableRequest{c, control})
	if !posted {
		return fmt.Errorf("table request from %s: %d apps are already served", name, m.cfg.Apps)
	}
	return nil
}

func (m *Manager) logIgnored(name string, repeated bool) {
	if !repeated {
		m.warnings.WarnOf(name, "app is not registered, and stays on its seed table until it is", "app", name)
	}
}

// checkRequest validates a request and returns the app's name.
func checkRequest(c *conn, frame []byte, msg *proto.Message) (string, error) {
	if !c.accepted {
		return "", errors.New("table request on a connection that the route manager dialed")
	}
	if proto.SourceTooLong(frame) {
		return "", fmt.Errorf("table request whose source has more than %d bytes", proto.MaxSource)
	}
	if len(msg.Payload) > maxRequest {
		return "", fmt.Errorf("table request of %d bytes, at most %d", len(msg.Payload), maxRequest)
	}
	r, err := proto.ParseTableRequest(msg.Payload)
	if err != nil {
		return "", err
	}
	if len(r.Name) > proto.MaxSource {
		return "", fmt.Errorf("table request with a name of %d bytes, at most %d", len(r.Name), proto.MaxSource)
	}
	if err := routing.CheckOwner(r.Name); err != nil {
		return "", fmt.Errorf("table request from %q, which is not an endpoint", r.Name)
	}
	if c.app != "" && c.app != r.Name {
		return "", fmt.Errorf("table request from %s on the connection of %s", r.Name, c.app)
	}
	return r.Name, nil
}

// controlAddresses returns the addresses at which the sender of msg may accept tables. Both source fields contain the
// control port, but their hosts may be unknown or unreachable from here, so the connection's remote IP comes first.
func controlAddresses(c *conn, msg *proto.Message) []string {
	var out []string
	add := func(host, port string) {
		address := net.JoinHostPort(host, port)
		if routing.CheckOwner(address) == nil && !slices.Contains(out, address) {
			out = append(out, address)
		}
	}
	for _, source := range []string{string(msg.SrcIP), string(msg.Src)} {
		if _, port, err := net.SplitHostPort(source); err == nil {
			add(listen.IP(c.nc).String(), port)
		}
	}
	for _, source := range []string{string(msg.SrcIP), string(msg.Src)} {
		if host, port, err := net.SplitHostPort(source); err == nil {
			add(host, port)
		}
	}
	return out
}

// endpointOf returns an app's name without the "@ADDRESS" suffix of a replica.
//
// Replicas are processes that request a table under one name from different addresses, like the pods of a Deployment.
// The process that requested last has the plain name, so an app that moves leaves no stale record behind. An earlier
// process that is still connected, or that floe can dial, is renamed to NAME@ADDRESS.
func endpointOf(name string) string { return fsm.App{Name: name}.Endpoint() }

// asReplica returns the new name and control addresses of an app whose name a newer process has taken. successor lists
// the newer process's control addresses. Addresses that both processes share are omitted, because they may lead to
// either one.
func asReplica(name string, control, successor []string) (string, []string) {
	own := slices.DeleteFunc(slices.Clone(control), func(a string) bool { return slices.Contains(successor, a) })
	if len(own) == 0 {
		own = control
	}
	return fsm.ReplicaName(endpointOf(name), first(own)), own
}

// sessionName returns the name of the session for a request: NAME@ADDRESS if the sender is a known replica, and
// otherwise the plain name.
func (m *Manager) sessionName(name string, control []string) string {
	for _, address := range control {
		replica := fsm.ReplicaName(name, address)
		if _, known := m.cfg.Cluster.View().App(replica); known || m.driver(replica) != nil {
			return replica
		}
	}
	return name
}
