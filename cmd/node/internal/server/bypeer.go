package server

import "floe/transport/socket"

// peerCounters holds each listener's connection counters per remote address. The key is the listener's metric label.
type byPeer map[string]*socket.Peers

func newByPeer() byPeer {
	b := byPeer{"peer": {}}
	for _, k := range iceKinds {
		b[k.transport.Name] = &socket.Peers{}
	}
	for _, name := range plainKinds {
		b[name] = &socket.Peers{}
	}
	b["metrics"] = b["http"] // one server handles both, under one label
	return b
}

// traffic returns a listener's counters, or nil for a datagram listener.
func (b byPeer) figures(listener string) []socket.PeerTraffic {
	if p := b[listener]; p != nil {
		return p.Figures()
	}
	return nil
}
