package nats

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/internal/tcpinfo"
	"floe/transport/native"
	"floe/transport/typed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is a server on a state machine without Raft.
type node struct {
	*fakecluster.Cluster
	t       *testing.T
	server  *Server
	hub     *delivery.Hub
	address string
}

func (n *node) do(op fsm.Op) {
	n.t.Helper()
	if _, err := n.Commit(op); err != nil {
		n.t.Fatal(err)
	}
}

func start(t *testing.T, sendTimeout time.Duration) *node {
	return startWith(t, Config{SendTimeout: sendTimeout})
}

func startWith(t *testing.T, config Config) *node {
	n := &node{Cluster: fakecluster.New(fsm.New(fsm.Config{})), t: t}
	n.do(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	config.Node, config.Cluster = "n1", n
	n.hub = delivery.New(delivery.Config{Cluster: n})
	config.Native = native.New(native.Config{Node: "n1", Cluster: n, Hub: n.hub})
	n.serve(config)
	return n
}

func (n *node) serve(config Config) {
	l, log := memnet.Listen(n.t), hclog.NewNullLogger()
	config.MaxPayload, config.SendTimeout = 1<<20, cmp.Or(config.SendTimeout, time.Minute)
	config.Log, config.Audit = cmp.Or(config.Log, log), log
	config.Converter = typed.New(config.Cluster.View, config.Log)
	n.server, n.address = New(config), l.Addr().String()
	go n.server.Serve(withSendQueues{l})
	n.t.Cleanup(func() { n.server.Shutdown(n.t.Context()) })
}

// withSendQueues lets the server see the send queues of in-memory connections, as it does those of sockets.
type withSendQueues struct{ net.Listener }

func (l withSendQueues) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if c, ok := nc.(*memnet.Conn); ok {
		return withSendQueue{c}, err
	}
	return nc, err
}

type withSendQueue struct{ *memnet.Conn }

func (c withSendQueue) Unacked() (int, error)     { return c.Unacknowledged(), nil }
func (withSendQueue) Info() (tcpinfo.Info, error) { return tcpinfo.Info{}, errors.ErrUnsupported }

type client struct {
	net.Conn
	t *testing.T
	r *bufio.Reader
}

func (n *node) dial() *client {
	n.t.Helper()
	nc := memnet.Dial(n.t, n.address)
	nc.SetDeadline(time.Now().Add(time.Minute))
	c := &client{nc, n.t, bufio.NewReader(nc)}
	c.info(`"max_payload":1048576`)
	return c
}

func (n *node) connect(options string) *client {
	c := n.dial()
	c.talk(`CONNECT {"verbose":false`+options+"}|PING|", "PONG|")
	return c
}

func (c *client) info(want string) {
	c.t.Helper()
	if line, err := c.r.ReadString('\n'); !strings.HasPrefix(line, "INFO {") || !strings.Contains(line, want) {
		c.t.Fatalf("got %q, %v; want INFO with %s", line, err, want)
	}
}

// talk sends text and checks the response. "|" stands for CRLF, and a final "$" for the end of the stream.
func (c *client) talk(send, want string) {
	c.t.Helper()
	if _, err := io.WriteString(c, strings.ReplaceAll(send, "|", "\r\n")); err != nil && send != "" {
		c.t.Fatal(err)
	}
	want, closes := strings.CutSuffix(strings.ReplaceAll(want, "|", "\r\n"), "$")
	size := int64(len(want))
	if closes {
		size++
	}
	if got, err := io.ReadAll(io.LimitReader(c.r, size)); err != nil || string(got) != want {
		c.t.Fatalf("sent %.100q, got %.200q, %v; want %.200q", send, got, err, want)
	}
}

func TestServerRespondsToOperations(t *testing.T) {
	const full = `CONNECT {"verbose":false,"headers":true,"no_responders":true}|`
	for name, c := range map[string][2]string{
		"without CONNECT":  {"SUB a 1|PUB a 1|x|PING|", "+OK|+OK|MSG a 1 1|x|PONG|"},
		"auto-unsubscribe": {full + "SUB a 1|UNSUB 1 2|PUB a 1|x|PUB a 1|y|PUB a 1|z|PING|", "MSG a 1 1|x|MSG a 1 1|y|PONG|"},
		"no echo":          {`CONNECT {"verbose":false,"echo":false}|SUB a 1|PUB a 0||PING|`, "PONG|"},
		"headers":          {full + "SUB * 1|HPUB a r 12 13|NATS/1.0||x|", "HMSG a 1 r 12 13|NATS/1.0||x|"},
		"no responders":    {full + "SUB r 1|PUB a r 0||", "HMSG r 1 33 33|NATS/1.0 503|Nats-Subject: a|||"},
		"JetStream":        {full + "SUB > 1|PUB $JS.API.INFO r 0||", "HMSG r 1 44 44|NATS/1.0 503|"},
		"invalid subject":  {full + "SUB a.>.b 1|PING|", "-ERR 'Invalid Subject'|PONG|"},
		"no blank":         {`CONNECT{"verbose":false}|+OK|INFO {}|info{}|PING?|`, "PONG|"},
		"invalid INFO":     {full + "INFO x|", "-ERR 'Parser Error'|$"},
		"client's error":   {full + "-ERR 'x'|PING|", "$"},
		"no line end":      {"ZZZ", "-ERR 'Unknown Protocol Operation'|$"},
		"large payload":    {full + "PUB a 1048577|xxxx", "-ERR 'Maximum Payload Violation'|$"},
	} {
		t.Run(name, func(t *testing.T) { start(t, time.Minute).dial().talk(c[0], c[1]) })
	}
}

func TestTokensApplyToOpenConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, time.Minute)
		anonymous := n.connect("")
		for _, role := range []fsm.Role{fsm.RoleCluster, fsm.RoleRead} {
			n.do(fsm.SetToken{Token: fsm.Token{Name: string(role), Role: role, Hash: fsm.HashToken(string(role))}})
		}
		anonymous.talk("", errRevoked.line()+"$")
		n.dial().talk("SUB > 1|", errAuthorization.line()+"$")
		n.dial().talk(`CONNECT {"auth_token":"wrong"}|`, errAuthorization.line()+"$")
		reader := n.connect(`,"auth_token":"read"`)
		reader.talk("SUB a 1|PUB a 0||PING|", `-ERR 'Permissions Violation for Publish to "a"'|PONG|`)
		reader.talk("PUB _INBOX.a 0||", `-ERR 'Permissions Violation for Publish to "_INBOX.a": a reply needs the role publish'|`)
		n.do(fsm.DropToken{Name: "read"})
		reader.talk("", errRevoked.line()+"$")
	})
}

// flood publishes more than the socket buffers hold, and returns what subscription 1 should receive.
func flood(c *client) string {
	var want strings.Builder
	for i := range 1000 {
		payload := strings.Repeat(fmt.Sprintf("%4d", i), []int{1, 400, 400, 10_000}[i%4])
		c.talk(fmt.Sprintf("PUB a %d|%s|", len(payload), payload), "")
		fmt.Fprintf(&want, "MSG a 1 %d|%s|", len(payload), payload)
	}
	c.talk("PING|", "PONG|")
	return want.String()
}

func TestBacklogIsWrittenBeforePongAndDrain(t *testing.T) {
	n := start(t, time.Minute)
	slow, publisher := n.connect(""), n.connect(`,"protocol":1`)
	slow.talk("SUB a 1|PING|", "PONG|")
	slow.talk("PING|", flood(publisher)+"PONG|")
	backlog := flood(publisher)
	n.server.Drain(true)
	publisher.info(`"ldm":true`)
	publisher.talk("", "$")
	slow.talk("", backlog+"$")
}

func TestSlowClientMayKeepSendingUntilItsHostHasTheBacklog(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, time.Hour)
		slow, publisher := n.connect(""), n.connect("")
		slow.SetDeadline(time.Now().Add(time.Hour))
		slow.talk("SUB a 1|PING|", "PONG|")
		backlog := strings.ReplaceAll(flood(publisher), "|", "\r\n")
		n.server.Drain(true)
		const piece = 8 << 10
		for ; len(backlog) > memnet.Window; backlog = backlog[piece:] {
			time.Sleep(linger / 4)
			slow.talk("PONG|", backlog[:piece])
		}
		slow.talk("", backlog+"$")
	})
}

func TestClientThatReadsNothingIsClosed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 10*time.Second)
		c := n.connect("")
		c.talk("SUB a 1|PING|", "PONG|")
		publisher := n.connect("")
		flood(publisher)
		publisher.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		left := n.server.Wait(ctx)
		if s := n.server.config.Native.Stats(); left > 0 || s.Subscriptions > 0 || s.Offered != s.Delivered+s.Dropped {
			t.Errorf("%d connections are left; %+v", left, s)
		}
	})
}

func TestUnansweredPingsCloseConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, time.Minute)
		client := n.connect("")
		for c := range n.server.open() {
			for range 3 {
				c.keepAlive()
			}
		}
		client.talk("", "PING|PING|"+errStale.line()+"$")
	})
}

func TestOnlyClientsThatNeedCredentialsMustSpeakFirst(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, time.Minute)
		patient := n.dial()
		time.Sleep(3 * connectTimeout)
		patient.talk("PING|", "PONG|")
		n.do(fsm.SetToken{Token: fsm.Token{Name: "t", Role: fsm.RoleCluster, Hash: fsm.HashToken("t")}})
		n.dial().talk("", errAuthTimeout.line()+"$")
	})
}

func TestClientsOverALimitAreTold(t *testing.T) {
	for name, c := range map[string]struct {
		config Config
		admits int
	}{"in all": {Config{MaxConnections: 300}, 300}, "per address": {Config{MaxPerAddress: 3}, 3}} {
		memnet.Run(t, name, func(t *testing.T) {
			n := startWith(t, c.config)
			dial := func() *client {
				nc := memnet.DialFrom(t, "10.9.0.2", n.address)
				c := &client{nc, t, bufio.NewReader(nc)}
				c.info("")
				return c
			}
			var last *client
			for range c.admits {
				last = dial()
				last.talk("PING|", "PONG|")
			}
			for range 2 * maxRefusals {
				dial().talk("", errConnections.line()+"$")
			}
			last.Close()
			time.Sleep(2 * linger)
			dial().talk("PING|", "PONG|")
			if s := n.server.Stats(); s.Refused != 2*maxRefusals || s.Open != c.admits {
				t.Errorf("stats = %+v", s)
			}
		})
	}
}

func TestInfoNamesClusterAndAddresses(t *testing.T) {
	for name, c := range map[string]struct {
		config        Config
		members, want string
	}{
		"single node":   {Config{}, "a:1", `"cluster":"c"}`},
		"cluster":       {Config{}, "a:1 b:1", `"cluster":"c","connect_urls":["a:1","b:1"]}`},
		"load balancer": {Config{}, "a:1 a:1", `"connect_urls":["a:1"]}`},
		"hidden":        {Config{HideAddresses: true}, "a:1 b:1", `"cluster":"c"}`},
		"published":     {Config{Published: "me:1"}, "me:1", `"host":"me","port":1,`},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := startWith(t, c.config)
			for i, at := range strings.Fields(c.members) {
				m := fsm.Member{ID: fmt.Sprint("n", i+1), Addresses: map[string][]string{Listener: {at}}}
				n.do(fsm.SetMember{Member: m})
			}
			nc := memnet.Dial(t, n.address)
			(&client{nc, t, bufio.NewReader(nc)}).info(c.want)
		})
	}
}

func TestIdleConnectionsKeepNoLargeBuffers(t *testing.T) {
	const clients = 32
	n, message := start(t, time.Minute), "PUB a 1000000|"+strings.Repeat("x", 1e6)+"|PING|"
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // the second collection empties the pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for i := range clients {
		n.connect("").talk(message+[]string{"", "PU"}[i%2], "PONG|")
	}
	if each := (heap() - before) / clients; each > 100<<10 {
		t.Errorf("an idle connection takes %d bytes, want at most 100 KiB", each)
	}
}

func TestEachRemovalClosesQuietConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var removed atomic.Bool
		n := startWith(t, Config{Removed: removed.Load})
		for range 2 {
			c := n.connect("")
			time.Sleep(2 * removalInterval)
			c.talk("SUB a 1|PING|", "PONG|")
			removed.Store(true)
			start := time.Now()
			if c.talk("", "$"); time.Since(start) > removalInterval {
				t.Errorf("closed after %v", time.Since(start))
			}
			removed.Store(false)
		}
	})
}
