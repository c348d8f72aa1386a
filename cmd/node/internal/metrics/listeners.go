package metrics

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"floe/transport/http/api"
	"floe/transport/nbi"
	"floe/transport/socket"
)

var (
	badInput        = counter("floe_bad_input_total", "Connections closed and datagrams dropped for bad input.", "listener")
	connections     = gauge("floe_connections", "Connections that are open.", "listener")
	iceRefused      = counter("floe_ice_requests_refused_total", "Ice requests refused by --ice-allow: read, publish, subscribe or change.", "what")
	httpErrors      = counter("floe_http_errors_total", "HTTP error responses, by error kind.", "kind")
	nbiCalls        = counter("floe_nbi_calls_total", "Requests to the rtmgr REST API, by outcome: done, refused or failed.", "outcome")
	refused         = counter("floe_connections_refused_total", "Connections refused at a connection limit.", "listener")
	notAllowedConns = counter("floe_connections_not_allowed_total", "Connections and datagrams refused by --allow-from.", "listener")

	packetsDropped = counter("floe_peer_packets_dropped_total", "Gossip packets dropped because this node was too slow.")
	callsRefused   = counter("floe_peer_calls_refused_total", "Peer calls refused at the concurrency limit.")
	acceptErrors   = counter("floe_peer_accept_errors_total", "Accept errors on the peer port, such as running out of file descriptors.")
)

// Listener holds the summed counters of all listeners with one name.
type Listener struct {
	Name              string
	BadInput, Refused uint64
	Connections       int
	// Received counts RMR messages.
	Received uint64
	// Peers holds the connection counters per remote address.
	Peers []socket.PeerTraffic
	// Peer is set only for the peer port.
	Peer *PeerPort
}

// PeerPort has the counters that only the peer port keeps.
type PeerPort struct{ DroppedPackets, AcceptErrors, RefusedCalls uint64 }

// calls exports the counts of HTTP errors, and of requests to the rtmgr REST API.
func (s samples) calls(errors map[api.Kind]uint64, rtmgr nbi.Stats) {
	for kind, n := range errors {
		s.put(httpErrors, float64(n), string(kind))
	}
	for outcome, n := range map[string]uint64{"done": rtmgr.Accepted, "refused": rtmgr.BadInput, "failed": rtmgr.Failed} {
		s.put(nbiCalls, float64(n), outcome)
	}
}

// listeners exports each listener's connection counters, and the refusals by --ice-allow and --allow-from.
func (s samples) listeners(all []Listener, iceDenied, notAllowed map[string]uint64) {
	for what, n := range iceDenied {
		s.put(iceRefused, float64(n), what)
	}
	for name, n := range notAllowed {
		s.put(notAllowedConns, float64(n), name)
	}
	for _, l := range all {
		s.put(badInput, float64(l.BadInput), l.Name)
		s.put(refused, float64(l.Refused), l.Name)
		s.put(connections, float64(l.Connections), l.Name)
		s.peers(l.Name, l.Peers)
		if strings.HasPrefix(l.Name, "rmr") {
			s.put(messagesReceived, float64(l.Received), l.Name)
		}
		if l.Peer != nil {
			s.put(packetsDropped, float64(l.Peer.DroppedPackets))
			s.put(acceptErrors, float64(l.Peer.AcceptErrors))
			s.put(callsRefused, float64(l.Peer.RefusedCalls))
		}
	}
}

var (
	peerOpen     = gauge("floe_connections_open", "Open connections, by remote IP address.", "listener", "peer")
	peerAccepted = counter("floe_connections_accepted_total", "Accepted connections, including those closed at a connection limit.", "listener", "peer")
	peerReceived = counter("floe_connections_received_bytes_total", "Bytes received on a listener's connections, including TLS overhead.", "listener", "peer")
	peerSent     = counter("floe_connections_sent_bytes_total", "Bytes sent on a listener's connections, including TLS overhead.", "listener", "peer")
)

// otherPeers is the label for the remote addresses that have no series of their own.
// Labels omit the port, which would create a series for every connection.
const otherPeers = "others"

// maxPeers limits the remote addresses in a node's status.
const maxPeers = 100

// peers exports a listener's connection counters per remote address.
func (s samples) peers(listener string, all []socket.PeerTraffic) {
	for _, p := range all {
		name := peerName(p)
		s.put(peerOpen, float64(p.Open), listener, name)
		s.put(peerAccepted, float64(p.Accepted), listener, name)
		s.put(peerReceived, float64(p.Received), listener, name)
		s.put(peerSent, float64(p.Sent), listener, name)
	}
}

func peerName(p socket.PeerTraffic) string {
	if !p.Peer.IsValid() {
		return otherPeers
	}
	return p.Peer.String()
}

// BusiestPeers returns the pairs of listener and remote address that have the most open connections.
func BusiestPeers(all []Listener) []api.PeerConnections {
	out := []api.PeerConnections{}
	for _, l := range all {
		for _, p := range l.Peers {
			if p.Open > 0 {
				out = append(out, api.PeerConnections{
					Listener: l.Name, Peer: peerName(p),
					Open: p.Open, Accepted: p.Accepted, Received: p.Received, Sent: p.Sent,
				})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b api.PeerConnections) int { return cmp.Compare(b.Open, a.Open) })
	return out[:min(len(out), maxPeers)]
}

var tlsExpiry = gauge("floe_tls_expiry_seconds", "Time until a certificate expires, negative afterwards: node, authority (the earliest CA), client (the earliest open connection), subscription (the earliest), and ice and ice_authority if they differ.", "of")

var renewalDue = gauge("floe_renewal_due_seconds", "Time until the first credential expires that is in the last quarter of its life and has under 14 days left; +Inf if there is none. The kinds are those of floe_tls_expiry_seconds, and token.", "of")

// Certificates holds the first expiry of each kind of credential: of All, and of those whose renewal is Due.
type Certificates struct{ All, Due Expiries }

// Expiries holds a time for each kind of credential. It is zero if there is no such credential.
type Expiries struct{ Cert, Authority, Ice, IceAuthority, Client, Subscription, Token time.Time }

func (s samples) certificates(c Certificates) {
	for _, one := range []struct {
		of       string
		end, due time.Time
	}{
		{"node", c.All.Cert, c.Due.Cert}, {"authority", c.All.Authority, c.Due.Authority},
		{"ice", c.All.Ice, c.Due.Ice}, {"ice_authority", c.All.IceAuthority, c.Due.IceAuthority},
		{"client", c.All.Client, c.Due.Client}, {"subscription", c.All.Subscription, c.Due.Subscription},
		{"token", time.Time{}, c.Due.Token},
	} {
		if !one.end.IsZero() {
			s.put(tlsExpiry, time.Until(one.end).Seconds(), one.of)
		}
		if !one.due.IsZero() {
			s.put(renewalDue, time.Until(one.due).Seconds(), one.of)
		} else if !one.end.IsZero() {
			s.put(renewalDue, math.Inf(1), one.of)
		}
	}
}
