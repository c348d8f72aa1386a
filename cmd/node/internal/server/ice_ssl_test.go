package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/certs"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

func TestTLSListenerNeedsACAOrItsOwnList(t *testing.T) {
	site := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	ssl := []iceconfig.Endpoint{{Endpoint: proto.Endpoint{Type: proto.EndpointSSL, Port: 1}}}
	for name, tt := range map[string]struct {
		listener string
		change   func(*Config)
		want     string // in the error
	}{
		"ssl":            {"ice-ssl", func(*Config) {}, "give --ice-tls-ca, or admit clients without a certificate with --allow-from ice-ssl=CIDR"},
		"wss":            {"ice-wss", func(c *Config) { c.AllowFromFor["ice-ssl"] = site }, "--allow-from ice-wss=CIDR"},
		"own list":       {"ice-wss", func(c *Config) { c.AllowFromFor["ice-wss"] = site }, ""},
		"CA":             {"ice-ssl", func(c *Config) { c.IceTLS.CA = "a" }, ""},
		"node's CA":      {"ice-ssl", func(c *Config) { c.TLS = tlsNode().TLS }, ""},
		"loopback":       {"ice-ssl", func(c *Config) { c.Bind = "127.0.0.1" }, ""},
		"IceSSL decides": {"ice-ssl", func(c *Config) { c.IceService.SSL = &certs.IceSSL{} }, ""},
		"adapter": {"ice", func(c *Config) { c.IceService.Manager = iceconfig.Adapter{Name: "M", Endpoints: ssl} },
			"M.Endpoints can be reached from other machines, but no CA"},
		"adapter on loopback": {"ice", func(c *Config) {
			c.Bind, c.IceService.Manager = "127.0.0.1", iceconfig.Adapter{Name: "M", Endpoints: ssl}
		}, ""},
		"admin object": {"ice", func(c *Config) {
			c.IceAdmin = &iceconfig.Admin{Object: iceconfig.Adapter{Name: "Ice.Admin", Endpoints: ssl}}
		}, "Ice.Admin.Endpoints can be reached from other machines, but no CA"},
	} {
		c := Config{Bind: "10.0.0.1", Insecure: []string{"peer"}, AllowFrom: site, AllowFromFor: map[string][]netip.Prefix{},
			Listen: map[string]string{"peer": ":0", tt.listener: ":2"}}
		c.IceTLS = certs.Files{Cert: "c", Key: "k"}
		tt.change(&c)
		if err := c.Check(); (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
		}
	}
}

func TestCommonListCoversTLSEndpointsOnlyInPlaceOfIcebox(t *testing.T) {
	for _, icebox := range []bool{false, true} {
		c := tlsNode()
		c.IceBox = icebox
		o := optionsOf(t, c)
		for _, name := range []string{"ice-ssl", "ice-wss"} {
			if covered := slices.Equal(o.allowList(name), c.AllowFrom); covered != icebox {
				t.Errorf("icebox %t: the list of %s is %v", icebox, name, o.allowList(name))
			}
			if !o.requiresCertificate(iceconfig.Communicator{}, name) {
				t.Errorf("icebox %t: the common list admits anonymous clients to %s", icebox, name)
			}
		}
		if list := o.allowList("http"); list != nil {
			t.Errorf("icebox %t: the list of http is %v", icebox, list)
		}
	}
}

func TestTLSListenersNeedAPublishedTLSEndpoint(t *testing.T) {
	tcp, _ := proto.ParseEndpoints("tcp -h lb -p 1")
	for name, tt := range map[string]struct {
		listener string
		change   func(*Config)
		refused  bool
	}{
		"own endpoints":   {"ice-ssl", func(*Config) {}, false},
		"only plaintext":  {"ice-wss", func(c *Config) { c.IcePublished = "tcp -h lb -p 1:ws -h lb -p 2" }, true},
		"both":            {"ice-ssl", func(c *Config) { c.IcePublished = "tcp -h lb -p 1:ssl -h lb -p 2" }, false},
		"replicated":      {"ice-ssl", func(c *Config) { c.IceService.Publish.Replicated = tcp }, true},
		"no TLS listener": {"ice-ws", func(c *Config) { c.IcePublished = "tcp -h lb -p 1" }, false},
	} {
		c := tlsNode()
		c.Bind = "127.0.0.1"
		tt.change(&c)
		secure := func(string, ...string) *tls.Config { return &tls.Config{} }
		s, err := openSockets(optionsOf(t, c, tt.listener, ":0"), "h", secure, newGate(hclog.NewNullLogger()), newPeerCounters())
		if refused := strings.Contains(fmt.Sprint(err), "add an ssl or wss endpoint"); refused != tt.refused || !refused && err != nil {
			t.Errorf("%s: got %v", name, err)
		}
		if err != nil {
			continue
		}
		if got := s.ice[0].transport.StaysSecure; got != usesIceTLS(tt.listener) {
			t.Errorf("%s: StaysSecure is %t", name, got)
		}
		s.close()
	}
}

func TestStatusNamesThePublishersWithTheRoleRead(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := newDenials(hclog.NewNullLogger())
		report := d.of("ice")
		grants, _ := access.NewTable([]access.Grant{{Who: "cert:g"}})
		reader := (*access.Permissions)(nil).WithinRole("cert:r", "read", false)
		report("p", reader.Check(access.Manage, "secret"))
		report("p", grants.Of("cert:g").Check(access.Publish, "secret"))
		report("p", grants.Of("cert:g").WithinRole("cert:g", "publish", true).Check(access.Publish, "secret"))
		if got := d.problems(); got != nil {
			t.Errorf("after other denials: %q", got)
		}
		report("p", reader.Check(access.Publish, "secret"))
		report("p", (*access.Permissions)(nil).WithinRole("cert:busy", "read", false).Check(access.Publish, "secret"))
		time.Sleep(lossReport - time.Second)
		got := fmt.Sprint(d.problems())
		if !strings.Contains(got, `"cert:busy", "cert:r"`) || !strings.Contains(got, "--role publish") || strings.Contains(got, "secret") {
			t.Errorf("got %s", got)
		}
		time.Sleep(time.Second)
		if got := d.problems(); got != nil {
			t.Errorf("later: %q", got)
		}
	})
}

func TestStatusNamesTheRefusedTLSClients(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, site := newGate(hclog.NewNullLogger()), tlsNode().AllowFrom
		from := netAddress("10.9.9.9:1")
		want := func(text string) {
			t.Helper()
			if got := strings.Join(g.secure.warnings(), ""); !strings.Contains(got, text) || text == "" && got != "" {
				t.Errorf("got %q, want %q", got, text)
			}
		}
		g.admits("tcp", "connection", site, from, from)
		g.admits("ssl", "connection", site, from, netAddress("10.0.0.7:1"))
		want("")
		g.admits("wss", "connection", site, from, from)
		want("host 10.9.9.9: admit your own with ice-wss=10.0.0.0/24,ADDRESS in --allow-from")
		if got := g.secure.warnings()[0]; strings.Contains(got, "certificate") {
			t.Errorf("IceSSL properties decide on certificates, but the status says %q", got)
		}
		g.admits("wss", "connection", site, from, netAddress("10.9.9.8:1"))
		want("hosts 10.9.9.8, 10.9.9.9: admit")
		g.secure.forCertificate(ipOf(from), fmt.Errorf("%w: the remedy", certs.ErrNoCertificate))
		want("no certificate: the remedy")
		g.secure.forCertificate(ipOf(from), &tls.CertificateVerificationError{Err: errors.New("text of the client")})
		time.Sleep(lossReport - time.Second)
		want("one from --ice-tls-ca")
		want("no certificate: the remedy")
		want("hosts 10.9.9.8, 10.9.9.9: admit")
		time.Sleep(time.Second)
		want("")

		g.secure.listWaivesCertificate = true
		g.admits("ssl", "connection", site, from, from)
		want("which then needs no certificate; or remove that list")
	})
}

func TestIceSSLDecidesWhoNeedsACertificate(t *testing.T) {
	c := tlsNode()
	c.AllowFromFor = map[string][]netip.Prefix{"ice-ssl": everyHost}
	o := optionsOf(t, c)
	for verify, want := range []bool{false, false, true} {
		for _, listener := range []string{"ice-ssl", "ice-wss"} {
			ssl := iceconfig.Communicator{SSL: &certs.IceSSL{VerifyPeer: verify, PlatformCAs: true}}
			if o.requiresCertificate(ssl, listener) != want || o.admitsNobody(ssl, listener) {
				t.Errorf("VerifyPeer=%d at %s: want a certificate required = %t, and no refusal to start", verify, listener, want)
			}
		}
	}
}
