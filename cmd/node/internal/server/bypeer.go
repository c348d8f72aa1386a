package server

import "floe/transport/socket"

// byPeer counts the connections of each listener by who is at the other end, by
// the name that the figures of listeners have for it.
type byPeer map[string]*socket.Peers

func newByPeer() byPeer {
	b := byPeer{"peer": {}}
	for _, k := range iceKinds {
		b[k.transport.Name] = &socket.Peers{}
	}
	for _, name := range plainKinds {
		b[name] = &socket.Peers{}
	}
	b["metrics"] = b["http"] // one server, whose figures have one name
	return b
}

// figures are those of a listener; one for datagrams has none.
func (b byPeer) figures(listener string) []socket.PeerTraffic {
	if p := b[listener]; p != nil {
		return p.Figures()
	}
	return nil
}
