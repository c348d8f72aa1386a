package nats

import (
	"encoding/json"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strconv"

	"floe/fsm"
)

// serverVersion is the nats-server version announced to clients, which use it to detect features. It is the first
// version with headers and "no responders".
const serverVersion = "2.2.0"

type info struct {
	ID           string   `json:"server_id"`
	Name         string   `json:"server_name"`
	Version      string   `json:"version"`
	Go           string   `json:"go"`
	Host         string   `json:"host"`
	Port         uint16   `json:"port"`
	Proto        int      `json:"proto"`
	Headers      bool     `json:"headers"`
	MaxPayload   int      `json:"max_payload"`
	ClientID     uint64   `json:"client_id"`
	ClientIP     string   `json:"client_ip"`
	AuthRequired bool     `json:"auth_required,omitempty"`
	TLSRequired  bool     `json:"tls_required,omitempty"`
	Cluster      string   `json:"cluster,omitempty"`
	ConnectURLs  []string `json:"connect_urls,omitempty"`
	LameDuck     bool     `json:"ldm,omitempty"`
}

func (s *Server) infoLine(l *listener, client uint64, nc net.Conn) string {
	v := s.config.Cluster.View()
	own := nc.LocalAddr().String()
	if s.config.Published != "" && !l.isWebSocket() {
		own = s.config.Published
	}
	host, portText, _ := net.SplitHostPort(own)
	port, _ := strconv.ParseUint(portText, 10, 16)
	remote, _ := netip.ParseAddrPort(nc.RemoteAddr().String())
	text, _ := json.Marshal(info{ // cannot fail on these types
		ID: s.config.Node, Name: s.config.Node, Version: serverVersion, Go: runtime.Version(),
		Host: host, Port: uint16(port), Proto: 1, Headers: true, MaxPayload: s.config.MaxPayload,
		ClientID: client, ClientIP: remote.Addr().String(), AuthRequired: s.authRequired(v),
		TLSRequired: l.tls != nil, Cluster: v.ClusterID, ConnectURLs: s.connectURLs(l, v),
		LameDuck: s.draining.Load(),
	})
	return "INFO " + string(text) + "\r\n"
}

// connectURLs returns the addresses that the clients of l may fail over to. It returns none if no other node has that
// listener.
func (s *Server) connectURLs(l *listener, v *fsm.View) (urls []string) {
	if s.config.HideAddresses || l.isWebSocket() && s.config.WebSocket.HideAddresses {
		return nil
	}

	others := false
	for _, m := range v.Members {
		others = others || m.ID != s.config.Node && len(m.Addresses[l.name]) > 0
		if m.ID != s.config.Node || !s.draining.Load() {
			urls = append(urls, m.Addresses[l.name]...)
		}
	}
	if !others {
		return nil
	}
	slices.Sort(urls)
	return slices.Compact(urls) // nodes behind a load balancer share an address
}
