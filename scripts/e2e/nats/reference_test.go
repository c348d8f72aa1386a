package nats

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

type natsSetup struct{ grants, tls bool }

// natsUsers has each user's patterns for publishing and for subscribing.
var natsUsers = map[string][2]string{
	"all":     {">", ">"},
	"listed":  {"*.a *.a.> _INBOX.>", "*.a *.a.> _INBOX.>"},
	"private": {"*.a *.a.> *.b *.b.>", "*.a *.a.>"},
	"service": {"*.b", "*.a *.a.> *.b *.b.>"},
	"example": {"a.>", "a.>"},
}

// natsPair is two nodes of floe and two of nats-server, with the same users and certificates.
type natsPair struct {
	natsSetup
	floe, reference []string
	killFirst       [2]func() // of the reference, and of floe
	secure          *tls.Config
	tokens          map[string]string
	admin           func(args ...string) string
}

func startNATSPair(t *testing.T, setup natsSetup) *natsPair {
	needs.Heavy(t) // it compiles nats-server
	p := &natsPair{natsSetup: setup, tokens: map[string]string{}}
	c, ips := floetest.NewCluster(t, 2, withNATS), []string{floetest.NewIP(t), floetest.NewIP(t)}
	var dir, config string
	var asAdmin []string
	if p.tls {
		dir = floetest.Certs(t, "demo", []string{"node", "--id", "n1", "--host", c.Nodes[0].IP},
			[]string{"node", "--id", "n2", "--host", c.Nodes[1].IP}, []string{"node", "--id", "ref", "--host", ips[0], "--host", ips[1]})
		ca, _ := os.ReadFile(dir + "/ca.crt")
		p.secure = &tls.Config{RootCAs: x509.NewCertPool()}
		p.secure.RootCAs.AppendCertsFromPEM(ca)
		asAdmin = floetest.WithCerts(dir, "n1")[:6]
		config = fmt.Sprintf("tls {cert_file: %q, key_file: %q, timeout: 60}\n", dir+"/ref.crt", dir+"/ref.key")
	}
	for _, n := range c.Nodes {
		flags := []string{"--bootstrap-expect=2", "--join", c.Peers()}
		if p.tls {
			flags = append(flags, floetest.WithCerts(dir, n.ID)...)
		}
		n.Start(flags...)
		p.floe = append(p.floe, natsOf(n))
	}
	p.admin = func(args ...string) string { return c.Nodes[1].Must(append(args, asAdmin...)...) }
	floetest.Eventually(t, floetest.Patience, func() error {
		if out := c.Nodes[1].Floe(append([]string{"ready"}, asAdmin...)...); out.Exit != 0 {
			return fmt.Errorf("%+v", out)
		}
		return nil
	})
	if p.grants {
		c.Nodes[1].TokenFile = harness.TempFile(t, p.admin("token", "add", "root", "--role", "cluster"))
		config += p.addUsers()
	}
	for i, ip := range ips {
		server := peers.NATSServer(t, ip, "--config", harness.TempFile(t, config+fmt.Sprintf(
			"cluster {name: ref, listen: \"%s:6222\", routes: [\"nats://%s:6222\"]}\n", ip, ips[1-i])))
		p.reference = append(p.reference, net.JoinHostPort(ip, "4222"))
		if i == 0 {
			p.killFirst = [2]func(){server.Kill, func() { c.Nodes[0].Kill() }}
		}
	}
	for _, nodes := range [][]string{p.floe, p.reference} {
		floetest.Eventually(t, floetest.Patience, func() error { return p.request(nodes[0], nodes[1]) })
	}
	return p
}

// addUsers creates the tokens, and returns the equivalent configuration of nats-server. There, inboxes and answers need
// permissions of their own.
func (p *natsPair) addUsers() string {
	var users []any
	for name, patterns := range natsUsers {
		publish, subscribe := strings.Fields(patterns[0]), strings.Fields(patterns[1])
		args := []string{"token", "add", name}
		for flag, list := range map[string][]string{"--publish=": publish, "--subscribe=": subscribe} {
			for _, pattern := range list {
				args = append(args, flag+pattern)
			}
		}
		p.tokens[name] = strings.TrimSpace(p.admin(args...))
		permissions := map[string]any{"publish": publish, "subscribe": subscribe}
		if name != "example" {
			permissions["subscribe"], permissions["allow_responses"] = append(subscribe, "_INBOX.>"), map[string]any{"max": -1, "expires": "1h"}
		}
		users = append(users, map[string]any{"user": name, "password": p.tokens[name], "permissions": permissions})
	}
	var text strings.Builder
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false)
	out.Encode(users)
	return "authorization {timeout: 60, users: " + text.String() + "}\n"
}

// credentials returns the fields of a CONNECT, after a comma.
func (p *natsPair) credentials(user string) string {
	if !p.grants {
		return ""
	}
	return fmt.Sprintf(`,"user":%q,"pass":%q`, user, p.tokens[user])
}

func (p *natsPair) dial(address string) (*nats.Conn, error) {
	var options []nats.Option
	if p.grants {
		options = append(options, nats.UserInfo("all", p.tokens["all"]))
	}
	if p.tls {
		options = append(options, nats.Secure(p.secure))
	}
	return nats.Connect(address, options...)
}

// request returns nil once two nodes forward to each other.
func (p *natsPair) request(from, to string) error {
	asker, err := p.dial(from)
	if err != nil {
		return err
	}
	defer asker.Close()
	service, err := p.dial(to)
	if err != nil {
		return err
	}
	defer service.Close()
	service.Subscribe("mesh", func(m *nats.Msg) { m.Respond(nil) })
	service.Flush()
	_, err = asker.Request("mesh", nil, time.Second)
	return err
}
