package certs_test

import (
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/transport/certs"
)

// iceServer starts a TLS server that responds with the common name of the client's certificate.
func iceServer(t *testing.T, config *tls.Config) (address string) {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			if c.(*tls.Conn).Handshake() == nil {
				who := "nobody"
				if seen := c.(*tls.Conn).ConnectionState().VerifiedChains; len(seen) > 0 {
					who = seen[0][0].Subject.CommonName
				}
				_, _ = io.WriteString(c, who)
			}
			c.Close()
		}
	}()
	return l.Addr().String()
}

// dialIce connects to a TLS server as host, and returns its response and its certificate's expiry time.
func dialIce(address, host string, config *tls.Config) (name string, ends time.Time, err error) {
	config = config.Clone()
	config.ServerName = host
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", address, config)
	if err != nil {
		return "", ends, err
	}
	defer c.Close()
	b, err := io.ReadAll(c)
	return string(b), c.ConnectionState().PeerCertificates[0].NotAfter, err
}

func (w *testCA) ice(t *testing.T, file string, ends time.Duration) *certs.Source {
	t.Helper()
	s, err := certs.OpenIce(w.iceFiles(file, ends), nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (w *testCA) iceFiles(file string, ends time.Duration) certs.Files {
	w.t.Helper()
	pair, err := w.Issue(certs.Name{Node: file}, []string{file}, time.Now().Add(-24*time.Hour), 24*time.Hour+ends)
	if err != nil {
		w.t.Fatal(err)
	}
	f := certs.Files{Cert: w.dir + "/" + file + ".crt", Key: w.dir + "/" + file + ".key", CA: w.dir + "/" + certs.AuthorityCert}
	if err := pair.Save(f.Cert, f.Key, true); err != nil {
		w.t.Fatal(err)
	}
	return f
}

// Checks which certificates each side of Ice over ssl accepts, and that both reload their files, including a new CA.
func TestIceTLSVerifiesPeersAndReloads(t *testing.T) {
	w, other := newTestCA(t, "demo"), newTestCA(t, "other")
	server, client, stranger := w.ice(t, "server", time.Hour), w.ice(t, "client", time.Hour), other.ice(t, "stranger", time.Hour)
	quiet, asking := iceServer(t, server.IceServer(false)), iceServer(t, server.IceServer(true))
	if name, _, err := dialIce(asking, "server", client.IceClient()); name != "client" || err != nil {
		t.Errorf("got %q, %v", name, err)
	}
	if name, _, err := dialIce(quiet, "server", client.IceClient()); name != "nobody" || err != nil {
		t.Errorf("not asked for its certificate: got %q, %v", name, err)
	}
	none, err := certs.OpenIce(certs.Files{CA: w.dir + "/" + certs.AuthorityCert}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if name, _, err := dialIce(asking, "server", none.IceClient()); name != "nobody" || err != nil {
		t.Errorf("without a certificate: got %q, %v", name, err)
	}
	if _, _, err := dialIce(quiet, "elsewhere", client.IceClient()); err == nil || !strings.Contains(err.Error(), "elsewhere") {
		t.Errorf("the certificate of another host: %v", err)
	}
	if _, _, err := dialIce(quiet, "server", stranger.IceClient()); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("a server from another CA: %v", err)
	}
	trusting, err := certs.OpenIce(certs.Files{Cert: other.dir + "/stranger.crt", Key: other.dir + "/stranger.key", CA: w.dir + "/" + certs.AuthorityCert}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if name, _, err := dialIce(asking, "server", trusting.IceClient()); name != "nobody" || err != nil { // the client withholds its certificate
		t.Errorf("a client from another CA: got %q, %v", name, err)
	}
	pair, err := tls.LoadX509KeyPair(pairOf(certs.Files{Cert: other.dir + "/stranger.crt", Key: other.dir + "/stranger.key"}))
	if err != nil {
		t.Fatal(err)
	}
	insists := &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }}
	if name, _, err := dialIce(asking, "server", insists); err == nil {
		t.Errorf("a client from another CA was accepted as %q", name)
	}
	trusted, err := certs.OpenIce(certs.Files{CA: other.dir + "/" + certs.AuthorityCert, Clusters: w.dir + "/" + certs.AuthorityCert}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := dialIce(asking, "server", trusted.IceClient()); err != nil {
		t.Errorf("a server of another cluster that may be linked to: %v", err)
	}

	againServer, againClient := run(t, server), run(t, client)
	w.iceFiles("server", 90*24*time.Hour)
	againServer <- nil
	eventually(t, "the new certificate is shown", func() bool {
		_, ends, err := dialIce(asking, "server", client.IceClient())
		return err == nil && time.Until(ends) > 80*24*time.Hour
	})
	// The server switches to a new CA before the client trusts it.
	successor := newTestCA(t, "demo")
	successor.dir = w.dir
	if err := successor.Save(w.dir, true); err != nil {
		t.Fatal(err)
	}
	successor.iceFiles("server", 30*24*time.Hour)
	againServer <- nil
	eventually(t, "the client rejects the new CA", func() bool {
		_, _, err := dialIce(quiet, "server", client.IceClient())
		return err != nil && strings.Contains(err.Error(), "unknown authority")
	})
	successor.iceFiles("client", time.Hour)
	againClient <- nil
	eventually(t, "the client trusts the new CA", func() bool {
		name, _, err := dialIce(asking, "server", client.IceClient())
		return err == nil && name == "client"
	})
}

// fromHost is a connection that seems to come from an address.
type fromHost struct {
	net.Conn
	address string
}

func (c fromHost) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.address))
}

func TestIceClientsOnOtherHostsNeedACertificate(t *testing.T) {
	w, other := newTestCA(t, "demo"), newTestCA(t, "other")
	files := w.iceFiles("server", time.Hour)
	withCA := must(certs.OpenIce(files, nil))
	files.CA = ""
	withoutCA := must(certs.OpenIce(files, nil))
	own := must(tls.LoadX509KeyPair(pairOf(w.iceFiles("own", time.Hour))))
	expired := must(tls.LoadX509KeyPair(pairOf(w.iceFiles("expired", -time.Hour))))
	foreign := must(tls.LoadX509KeyPair(pairOf(other.iceFiles("foreign", time.Hour))))
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	for _, tt := range []struct {
		server  *certs.Source
		from    string
		cert    tls.Certificate
		refusal string
	}{
		{withCA, "10.0.0.5:1", own, ""},
		{withCA, "10.0.0.5:1", tls.Certificate{}, "sent no certificate: the remedy"},
		{withCA, "[fe80::1%eth0]:1", tls.Certificate{}, "sent no certificate"},
		{withCA, "10.0.0.5:1", foreign, "unknown authority"},
		{withCA, "10.0.0.5:1", expired, "expired"},
		{withoutCA, "10.0.0.5:1", own, "unknown authority"},
		{withCA, "127.0.0.1:1", tls.Certificate{}, ""},
		{withCA, "[::1]:1", foreign, ""},
		{withCA, "[::ffff:127.0.0.2]:1", tls.Certificate{}, ""},
	} {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			far := must(net.Dial("tcp", l.Addr().String()))
			near := must(l.Accept())
			client := tls.Client(far, &tls.Config{InsecureSkipVerify: true, MaxVersion: version,
				GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &tt.cert, nil }})
			var reading sync.WaitGroup
			reading.Go(func() { _, _ = io.Copy(io.Discard, client) })
			err := tls.Server(fromHost{near, tt.from}, tt.server.IceServerForNamed(false, "the remedy")).Handshake()
			near.Close()
			reading.Wait()
			far.Close()
			if (err == nil) != (tt.refusal == "") || err != nil && !strings.Contains(err.Error(), tt.refusal) {
				t.Errorf("from %s with %v: got %v, want %q", tt.from, tt.cert.Leaf != nil, err, tt.refusal)
			}
		}
	}
}
