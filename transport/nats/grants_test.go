package nats

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/topics/access"
	"floe/transport/delivery"
	"floe/transport/native"
	"floe/transport/typed"
)

// withEmptyGrant has, for each verb, an example and the response to a client whose grant permits nothing. A verb that
// touches a subject must be denied.
var withEmptyGrant = map[string][2]string{
	"PUB":     {"PUB a 0\r\n", `-ERR 'Permissions Violation for Publish to "a"'`},
	"HPUB":    {"HPUB a 12 12\r\nNATS/1.0\r\n\r\n", `-ERR 'Permissions Violation for Publish to "a"'`},
	"SUB":     {"SUB _INBOX.> 1", `-ERR 'Permissions Violation for Subscription to "_INBOX.>"'`},
	"UNSUB":   {"UNSUB 1"},
	"PING":    {"PING", "PONG"},
	"PONG":    {"PONG"},
	"CONNECT": {"CONNECT {}"},
	"INFO":    {"INFO {}"},
	"+OK":     {"+OK"},
	"-ERR":    {}, // closes the connection
}

func TestEveryVerbHasAGrantRule(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		n.do(fsm.SetGrant{Grant: access.Grant{Who: access.Anonymous}})
		for _, verb := range verbs {
			rule, known := withEmptyGrant[verb]
			if !known {
				t.Errorf("%s has no rule", verb)
			}
			if rule[0] == "" {
				continue
			}
			c := n.dial()
			fmt.Fprintf(c, "CONNECT {\"verbose\":false,\"headers\":true}\r\n%s\r\nPING\r\n", rule[0])
			line, err := c.r.ReadString('\n')
			for strings.HasPrefix(line, "INFO") {
				line, err = c.r.ReadString('\n')
			}
			if want := cmp.Or(rule[1], "PONG"); strings.TrimSpace(line) != want {
				t.Errorf("%s: got %q, %v; want %q", verb, line, err, want)
			}
		}
	})
}

func TestJetStreamRequestFailsAtOnceUnderAGrantThatOmitsIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		n.do(fsm.SetGrant{Grant: access.Grant{Who: access.Anonymous, Publish: []string{"a"}, Subscribe: []string{"a"}}})
		c := n.connect(`,"headers":true,"no_responders":true`)
		c.talk("SUB _INBOX.x.* 1|PUB $JS.API.INFO _INBOX.x.1 0||",
			"HMSG _INBOX.x.1 1 44 44|NATS/1.0 503|Nats-Subject: $JS.API.INFO|||")
		// Without a reply subject it is an ordinary message, which would be published.
		c.talk("PUB $JS.API.INFO 0||", `-ERR 'Permissions Violation for Publish to "$JS.API.INFO"'|`)
		c.talk("PUB $JS.API.INFO b 0||", `-ERR 'Permissions Violation for Publish with Reply of "b"'|`)
	})
}

// BenchmarkPublishWithGrants sends 16-byte messages from one client to another over loopback. With grants, both are
// limited by one of them.
func BenchmarkPublishWithGrants(b *testing.B) {
	defer runtime.KeepAlive(make([]byte, 32<<20)) // with an almost empty heap, this would mostly measure the collector
	for _, grants := range []int{0, 1000} {
		b.Run(fmt.Sprint(grants), func(b *testing.B) {
			address := serveWithGrants(b, grants)
			sub, pub := dialQuietly(b, address, "SUB plant.> 1\r\n"), dialQuietly(b, address, "")
			const per, payload = 1000, "16\r\n0123456789abcdef\r\n"
			batch := []byte(strings.Repeat("PUB plant.a.temp "+payload, per))
			received := make([]byte, per*len("MSG plant.a.temp 1 "+payload))
			for b.Loop() {
				if _, err := pub.Write(batch); err != nil {
					b.Fatal(err)
				}
				if _, err := io.ReadFull(sub, received); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.N*per)/b.Elapsed().Seconds(), "msg/s")
		})
	}
}

func serveWithGrants(b *testing.B, grants int) (address string) {
	g := fakecluster.New(fsm.New(fsm.Config{}))
	ops := []fsm.Op{fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion}}
	for i := range grants {
		patterns := []string{"lab.>", "plant.*.temp"}
		who := fmt.Sprintf("127.%d.%d.0/24", i>>8, i&255)
		ops = append(ops, fsm.SetGrant{Grant: access.Grant{Who: who, Publish: patterns, Subscribe: patterns}})
	}
	for _, op := range ops {
		if _, err := g.Commit(op); err != nil {
			b.Fatal(err)
		}
	}
	log := hclog.NewNullLogger()
	s := New(Config{Node: "n1", Cluster: g, MaxPayload: 1 << 20, SendTimeout: time.Minute, Log: log, Audit: log,
		Converter: typed.New(g.View, log), Native: native.New(native.Config{Node: "n1", Cluster: g, Hub: delivery.New(delivery.Config{Cluster: g})})})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	go s.Serve(l)
	b.Cleanup(func() { s.Shutdown(b.Context()) })
	return l.Addr().String()
}

// dialQuietly connects without acknowledgements, and returns once the server has executed the given operations.
func dialQuietly(b *testing.B, address, operations string) net.Conn {
	c, err := net.Dial("tcp", address)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { c.Close() })
	fmt.Fprintf(c, "CONNECT {\"verbose\":false}\r\n%sPING\r\n", operations)
	for r, line := bufio.NewReader(c), ""; line != "PONG\r\n"; {
		if line, err = r.ReadString('\n'); err != nil {
			b.Fatal(err)
		}
	}
	return c
}
