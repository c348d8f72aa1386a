// Package access tests grants with real clients of every protocol. Start reading at table_test.go.
package access

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/certs"
	"floe/transport/http/client"
)

func TestMain(m *testing.M) { harness.Main(m) }

// site is one node with an administrator.
type site struct {
	*floetest.Node
	t     *testing.T
	certs string // the directory of the certificates, or "" without TLS
	root  principal
}

// principal holds a client's credentials, if any. All clients connect from 127.0.0.1.
type principal struct{ token, cert string }

// startSite starts a node whose administrator has a token.
func startSite(t *testing.T, flags ...string) *site {
	t.Parallel()
	s := &site{Node: floetest.StartNode(t, "n1", append(flags, "--nats=:4222")...), t: t}
	s.root = s.addToken("root", "--role", "cluster")
	return s
}

// as runs a floe command with a principal's credentials.
func (s *site) as(p principal, args ...string) floetest.Output {
	s.t.Helper()
	args = slices.Clone(args)
	if p.token != "" {
		args = append(args, "--token-file", harness.TempFile(s.t, p.token))
	}
	if files := s.files(p); files.Cert != "" {
		args = append(args, "--tls-cert", files.Cert, "--tls-key", files.Key)
	}
	if s.certs != "" {
		args = append(args, "--tls-ca", s.files(p).CA)
	}
	return s.Floe(append(args, "--timeout", "60s")...)
}

// must is like as, but fails the test unless the command succeeds, and returns its output.
func (s *site) must(p principal, args ...string) string {
	s.t.Helper()
	o := s.as(p, args...)
	if o.Exit != 0 {
		s.t.Fatal(o)
	}
	return o.Stdout
}

// refused fails the test unless the command exits with 1 and the given text.
func (s *site) refused(p principal, text string, args ...string) {
	s.t.Helper()
	if o := s.as(p, args...); o.Exit != 1 || !strings.Contains(o.Stderr, text) {
		s.t.Errorf("want a refusal with %q: %v", text, o)
	}
}

func (s *site) admin(args ...string) string {
	s.t.Helper()
	return s.must(s.root, args...)
}

func (s *site) addToken(name string, flags ...string) principal {
	s.t.Helper()
	return principal{token: strings.TrimSpace(s.admin(append([]string{"token", "add", name}, flags...)...))}
}

func (s *site) files(p principal) certs.Files {
	files := certs.Files{CA: filepath.Join(s.certs, "ca.crt")}
	if p.cert != "" {
		files.Cert, files.Key = filepath.Join(s.certs, p.cert+".crt"), filepath.Join(s.certs, p.cert+".key")
	}
	return files
}

func (s *site) tls(p principal) *tls.Config {
	if s.certs == "" {
		return nil
	}
	config, err := certs.Client(s.files(p))
	check(s.t, err)
	return config
}

func (s *site) http(p principal) *client.Client {
	c := client.New(client.Config{Addresses: []string{s.HTTP()}, Timeout: floetest.Patience,
		Token: p.token, TLS: s.tls(p)})
	s.t.Cleanup(c.Close)
	return c
}

func (s *site) ice(p principal) peers.Service {
	if p.cert == "" {
		return harness.Service(s.Node)
	}
	files := s.files(p)
	manager := "IceStorm/TopicManager:" + harness.Endpoint("ssl", s.IP, "10001")
	return peers.Service{Manager: manager, Properties: []string{
		"--Ice.Plugin.IceSSL=IceSSL:createIceSSL", "--IceSSL.CAs=" + files.CA, "--Ice.Default.PreferSecure=1",
		"--IceSSL.CertFile=" + files.Cert, "--IceSSL.KeyFile=" + files.Key}}
}

// natsClient is a nats.go connection whose helpers fail the test on an error.
type natsClient struct {
	*nats.Conn
	t *testing.T
}

func (s *site) nats(p principal) natsClient { return connectNATS(s.t, s.Node, p, s.tls(p)) }

func connectNATS(t *testing.T, n *floetest.Node, p principal, config *tls.Config) natsClient {
	t.Helper()
	return connectNATSAt(t, net.JoinHostPort(n.IP, "4222"), p, config)
}

func connectNATSAt(t *testing.T, url string, p principal, config *tls.Config) natsClient {
	t.Helper()
	options := []nats.Option{nats.Timeout(floetest.Patience), nats.Token(p.token), nats.NoReconnect(),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})}
	if config != nil {
		options = append(options, nats.Secure(config))
	}
	conn, err := nats.Connect(url, options...)
	check(t, err)
	t.Cleanup(conn.Close)
	return natsClient{conn, t}
}

func (c natsClient) flush() {
	c.t.Helper()
	check(c.t, c.FlushTimeout(floetest.Patience))
}

func (c natsClient) subscribe(pattern, group string) *nats.Subscription {
	c.t.Helper()
	sub, err := c.QueueSubscribeSync(pattern, group)
	check(c.t, err)
	c.flush()
	return sub
}

func (c natsClient) publish(subjects ...string) {
	c.t.Helper()
	for _, subject := range subjects {
		check(c.t, c.Publish(subject, nil))
	}
	c.flush()
}

// received returns the subjects of the messages that the node has queued for sub so far.
func (c natsClient) received(sub *nats.Subscription) (subjects []string) {
	c.t.Helper()
	c.flush()
	for n, _, _ := sub.Pending(); n > 0; n-- {
		subjects = append(subjects, c.next(sub).Subject)
	}
	return subjects
}

func (c natsClient) next(sub *nats.Subscription) *nats.Msg {
	c.t.Helper()
	m, err := sub.NextMsg(floetest.Patience)
	check(c.t, err)
	return m
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantText(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func wantPart(t *testing.T, what, got, part string) {
	t.Helper()
	if !strings.Contains(got, part) {
		t.Errorf("%s lacks %q:\n%s", what, part, got)
	}
}
