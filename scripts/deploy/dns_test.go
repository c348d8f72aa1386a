package deploy

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"
)

// zone maps names to IPv4 addresses.
type zone map[string][]string

// nameServer is a DNS server. The test replaces its zone whenever containers start or stop.
type nameServer struct{ atomic.Pointer[zone] }

func startNameServer(t *testing.T) *nameServer {
	t.Helper()
	s := &nameServer{}
	s.Store(&zone{})
	conn, err := net.ListenPacket("udp", hostIP+":53")
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	go dns.ActivateAndServe(nil, conn, s)
	return s
}

func (s *nameServer) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	reply, q := new(dns.Msg).SetReply(query), query.Question[0]
	reply.Authoritative, reply.Compress = true, true
	ips := (*s.Load())[strings.TrimSuffix(q.Name, ".")]
	if len(ips) == 0 {
		reply.Rcode = dns.RcodeNameError
	}
	if q.Qtype == dns.TypeA {
		for _, ip := range ips {
			reply.Answer = append(reply.Answer, &dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(ip)})
		}
	}
	_ = w.WriteMsg(reply) // on failure the client retries
}
