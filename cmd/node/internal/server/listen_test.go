package server

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/needs"
	"floe/transport/certs"
	"floe/transport/ice/proto"
	"floe/transport/rmr/relay"
)

// optionsOf returns the options for c with a peer port and the given pairs of listener name and address.
func optionsOf(t *testing.T, c Config, listeners ...string) *options {
	t.Helper()
	c.Listen = map[string]string{"peer": ":0"}
	for pair := range slices.Chunk(listeners, 2) {
		c.Listen[pair[0]] = pair[1]
	}
	o, err := readOptions(c)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestListenerFlagsDefaultToBindAddress(t *testing.T) {
	for _, tt := range []struct{ bind, ice, want string }{
		{"127.0.0.2", ":11", "127.0.0.2:11"},
		{"::1", ":11", "[::1]:11"},
		{"127.0.0.2", "127.0.0.3:11", "127.0.0.3:11"},
		{"127.0.0.1", "127.0.0.3:11,:12", "127.0.0.3:11 127.0.0.1:12"},
		{"127.0.0.1", "off", ""},
		{"127.0.0.2", "localhost:1", "127.0.0.1:1"},
	} {
		if got := strings.Join(optionsOf(t, Config{Bind: tt.bind}, "ice", tt.ice).at["ice"], " "); got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

func TestPlainListenersAreListed(t *testing.T) {
	site := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	for want, o := range map[string]*options{
		"map[http:[] ice:[] peer:[]]": optionsOf(t, Config{Bind: "127.0.0.1"}, "http", ":1", "ice", ":2"),
		"map[http:[0.0.0.0/0 ::/0] ice-ws:[10.0.0.0/8] nbi:[10.0.0.0/8] peer:[0.0.0.0/0 ::/0]]": optionsOf(t,
			Config{Bind: "10.0.0.1", Insecure: []string{"peer", "http"}, AllowFrom: site}, "http", ":1", "ice-ws", ":2", "nbi", ":3"),
		"map[metrics:[10.0.0.0/8] rmr:[]]": optionsOf(t,
			Config{Bind: "10.0.0.1", AllowFrom: site, TLS: certs.Files{Cert: "c", Key: "k", CA: "a"}}, "http", ":1", "ice-ssl", ":2", "rmr", "127.0.0.1:3", "metrics", ":4"),
	} {
		if got := fmt.Sprint(o.plainRanges()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestPublishedAddressPrefersOverride(t *testing.T) {
	tests := []struct {
		bound, advertised, override string
		want                        string
	}{
		{"127.0.0.1:10000", "", "", "tcp -h 127.0.0.1 -p 10000 -t 60000"},
		{"0.0.0.0:10000", "10.0.0.1", "", "tcp -h 10.0.0.1 -p 10000 -t 60000"},
		{"10.0.0.9:10000", "10.0.0.1", "", "tcp -h 10.0.0.1 -p 10000 -t 60000"},
		{"0.0.0.0:10000", "10.0.0.1", "floe.example", "tcp -h floe.example -p 10000 -t 60000"},
		{"0.0.0.0:10000", "10.0.0.1", "floe.example:99", "tcp -h floe.example -p 99 -t 60000"},
		{"[::1]:10000", "", "", `tcp -h "::1" -p 10000 -t 60000`},
		{"[::]:10000", "::2", "[::3]:7", `tcp -h "::3" -p 7 -t 60000`},
	}
	for _, tt := range tests {
		host, port, err := published(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(tt.bound)), tt.advertised, "ice-published", tt.override)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(tt.want, endpoint(proto.EndpointTCP, host, port)); d != "" {
			t.Errorf("%s, %s, %s: %s", tt.bound, tt.advertised, tt.override, d)
		}
	}
}

// In particular, 0.0.0.0 must not also listen on [::].
func TestListenBindsExactlyTheGivenAddress(t *testing.T) {
	for at, want := range map[string]string{"0.0.0.0:0": "0.0.0.0", "127.0.0.1:0": "127.0.0.1", "[::]:0": "::"} {
		l, p, err := listenBoth("ice", at)
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range []net.Addr{l.Addr(), p.LocalAddr()} {
			if got, _, _ := net.SplitHostPort(a.String()); got != want {
				t.Errorf("%s: got %s", at, a)
			}
		}
		l.Close()
		p.Close()
	}
}

// The bind addresses of RMR listeners are published to other nodes if they differ from the advertised ones.
func TestRMRBindAddressesArePublished(t *testing.T) {
	needs.Loopback(t)
	for _, tt := range []struct {
		topics, rmr, published string
		want                   string // a substring of the result; PORT stands for the port of --rmr
		never                  string
	}{
		{"off", "127.0.0.1:0", "", "", "127.0.0.1"},
		{"off", "127.0.0.1:0", "floe.example", "127.0.0.1:PORT", ""},
		{"127.0.0.2:0", "127.0.0.1:0", "floe.example", "127.0.0.2:", ""},
		{"off", "0.0.0.0:0", "floe.example", "0.0.0.0:PORT", "127.0.0.1"},
		{"off", "[::]:0", "floe.example", "[::]:PORT", "[::1]"},
	} {
		c := Config{Bind: "127.0.0.1", AllowFrom: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, RMRConfig: RMRConfig{RMRPublished: tt.published}}
		o := optionsOf(t, c, "rmr", tt.rmr, "rmr-topics", tt.topics)
		s, err := openSockets(o, "10.0.0.1", nil, newGate(hclog.NewNullLogger()), newPeerCounters())
		if err != nil {
			t.Fatal(err)
		}
		_, port, _ := net.SplitHostPort(s.plain["rmr"][0].Addr().String())
		got := strings.Join(s.published[relay.BoundListener], " ")
		if !strings.Contains(got, strings.ReplaceAll(tt.want, "PORT", port)) || tt.never != "" && strings.Contains(got, tt.never) {
			t.Errorf("%s: bound addresses = %q", tt, got)
		}
		for _, ip := range otherAddresses(t) {
			if all := strings.Contains(tt.want, "[::]") || strings.Contains(tt.want, "0.0.0.0") && ip.To4() != nil; all != strings.Contains(" "+got+" ", " "+net.JoinHostPort(ip.String(), port)+" ") {
				t.Errorf("%s: %s: bound addresses = %q", tt, ip, got)
			}
		}
		s.close()
	}
}

// otherAddresses returns the addresses at which other machines can reach this one.
func otherAddresses(t *testing.T) (out []net.IP) {
	t.Helper()
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range all {
		if ip := a.(*net.IPNet).IP; !ip.IsLoopback() && !ip.IsLinkLocalUnicast() {
			out = append(out, ip)
		}
	}
	return out
}

func TestAdvertiseIsValidated(t *testing.T) {
	long := strings.Repeat("floe.", 11) + "test"
	for host, valid := range map[string]bool{
		"": true, "10.0.0.1": true, "fd00::1": true, "floe1": true, "rtmgr_sim": true, "floe-0.floe.test.": true, "3f2a9c": true, long[1:]: true,
		"0.0.0.0": false, "::": false, "10.0.0.256": false, "10.0.1": false, "floe:7400": false, "a..b": false, "a b": false, "-a": false,
		"$(POD_IP)": false, long: false,
	} {
		c := Config{Bind: "127.0.0.1", Advertise: host, Listen: map[string]string{"peer": ":7400", "rmr": ":4560"}}
		if err := c.Check(); (err == nil) != valid {
			t.Errorf("--advertise %q: got %v, want valid: %t", host, err, valid)
		}
		c.RMRPublished = "floe"
		if host == long && c.Check() != nil {
			t.Errorf("a long name with --rmr-published: %v", c.Check())
		}
	}
}

func TestIceWebSocketAdmitsOnlyLocalPagesIfItBindsLoopback(t *testing.T) {
	for bind, onlyLocal := range map[string]bool{"127.0.0.1": true, "0.0.0.0": false} {
		c := tlsNode()
		c.Bind = bind
		c.AllowHosts = []string{"proxy.test"}
		s, err := openSockets(optionsOf(t, c, "ice-ws", ":0"), "10.0.0.1", nil, newGate(hclog.NewNullLogger()), newPeerCounters())
		if err != nil {
			t.Fatal(err)
		}
		s.close()

		got := s.ice[0].transport
		if got.LocalPages != onlyLocal || slices.Contains(got.PageHosts, "proxy.test") != onlyLocal {
			t.Errorf("bound to %s: %+v", bind, got)
		}
	}
}
