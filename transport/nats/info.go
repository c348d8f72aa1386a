package nats

import (
	"cmp"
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

func (s *Server) infoLine(client uint64, nc net.Conn) string {
	v := s.config.Cluster.View()
	host, portText, _ := net.SplitHostPort(cmp.Or(s.config.Published, nc.LocalAddr().String()))
	port, _ := strconv.ParseUint(portText, 10, 16)
	remote, _ := netip.ParseAddrPort(nc.RemoteAddr().String())
	text, _ := json.Marshal(info{ // cannot fail on these types
		ID: s.config.Node, Name: s.config.Node, Version: serverVersion, Go: runtime.Version(),
		Host: host, Port: uint16(port), Proto: 1, Headers: true, MaxPayload: s.config.MaxPayload,
		ClientID: client, ClientIP: remote.Addr().String(), AuthRequired: s.authRequired(v),
		TLSRequired: s.config.TLS != nil, Cluster: v.ClusterID, ConnectURLs: s.connectURLs(v),
		LameDuck: s.draining.Load(),
	})
	return "INFO " + string(text) + "\r\n"
}

// connectURLs returns the addresses that clients may fail over to. It returns none if no other node serves NATS.
func (s *Server) connectURLs(v *fsm.View) (urls []string) {
	others := false
	for _, m := range v.Members {
		others = others || m.ID != s.config.Node && len(m.Addresses[Listener]) > 0
		if m.ID != s.config.Node || !s.draining.Load() {
			urls = append(urls, m.Addresses[Listener]...)
		}
	}
	if !others || s.config.HideAddresses {
		return nil
	}
	slices.Sort(urls)
	return slices.Compact(urls) // nodes behind a load balancer share an address
}
