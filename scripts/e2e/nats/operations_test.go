package nats

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

func natsRefuses(t *testing.T, n *floetest.Node, why string, options ...nats.Option) {
	t.Helper()
	conn, err := dialNATS(n, options...)
	if err == nil {
		conn.Close()
	}
	if err == nil || !strings.Contains(strings.ToLower(err.Error()), why) {
		t.Errorf("connecting: got %v, want an error with %q", err, why)
	}
}

// checkNATSRoles checks that reader, which has the role read, cannot publish, and that writer can.
func checkNATSRoles(reader, writer natsClient) {
	sub := reader.sub("news")
	reader.pub("news", "forbidden")
	reader.flush()
	if err := reader.LastError(); !errors.Is(err, nats.ErrPermissionViolation) {
		reader.t.Errorf("publishing with the role read: %v", err)
	}
	writer.pub("news", "allowed")
	sub.expect("allowed")
}

func (c natsClient) waitClosed() {
	c.t.Helper()
	floetest.Eventually(c.t, floetest.Patience, func() error {
		if !c.IsClosed() {
			return errors.New("the client is still connected")
		}
		return nil
	})
}

func TestNATSTokensAndRoles(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	anonymous := connectNATS(t, n, nats.NoReconnect())
	root := harness.TempFile(t, n.Must("token", "add", "root", "--role", "cluster"))
	token := func(role string) string {
		return strings.TrimSpace(n.Must("token", "add", role, "--role", role, "--token-file", root))
	}
	anonymous.waitClosed()
	natsRefuses(t, n, "authorization violation")
	natsRefuses(t, n, "authorization violation", nats.Token("wrong"))
	reader := connectNATS(t, n, nats.Token(token("read")), nats.NoReconnect())
	writer := connectNATS(t, n, nats.UserInfo("anyone", token("publish")), nats.NoReconnect())
	checkNATSRoles(reader, writer)
	n.Must("token", "remove", "read", "--token-file", root)
	reader.waitClosed()
	writer.flush()
}

func TestRemovedNodeDisconnectsClients(t *testing.T) {
	t.Parallel()
	member := floetest.StartNode(t, "n1", withNATS)
	member.Must("create", "A")
	removed := floetest.StartNode(t, "removed", withNATS, "--join", member.Peer(), "--non-voter")
	sub, stranded := connectNATS(t, member).sub("A"), connectNATS(t, removed, nats.NoReconnect())
	stranded.sub("A") // it sends nothing more, and would wait in vain for the messages of other nodes
	member.Must("remove", "removed")
	stranded.waitClosed()
	for _, address := range []string{natsOf(removed), removed.Ice(), harness.RMRAddr(removed), harness.RTGAddr(removed)} {
		if err := harness.CheckClosed(address); err != nil {
			t.Error(err)
		}
	}
	for _, command := range []string{"pub A lost", "sub A"} {
		if o := removed.Floe(strings.Fields(command)...); o.Exit != api.ExitUnreachable || !strings.Contains(o.Stderr, "no longer a member") {
			t.Errorf("%s: %v, want an error that the node is no longer a member", command, o)
		}
	}
	removed.Must("pub", "A", "delivered", "--addr", removed.HTTP()+","+member.HTTP())
	sub.expect("delivered")
}

func TestNATSOverTLS(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1", withNATS)
	// The JavaScript client verifies the name localhost if it is given an IP address.
	dir := floetest.Certs(t, "demo", []string{"node", "--id", "n1", "--host", n.IP, "--host", "localhost"},
		[]string{"client", "--name", "reader", "--role", "read"}, []string{"client", "--name", "root", "--role", "cluster"})
	n.Start(floetest.WithCerts(dir, "n1")...)
	asRoot := []string{"--tls-ca", dir + "/ca.crt", "--tls-cert", dir + "/root.crt", "--tls-key", dir + "/root.key"}
	floetest.Eventually(t, floetest.Patience, func() error {
		if o := n.Floe(append([]string{"topics"}, asRoot...)...); o.Exit != 0 {
			return errors.New(o.String())
		}
		return nil
	})
	token := strings.TrimSpace(n.Must(append([]string{"token", "add", "app", "--role", "cluster"}, asRoot...)...))
	ca := nats.RootCAs(dir + "/ca.crt")
	natsRefuses(t, n, "certificate", nats.Token(token))
	natsRefuses(t, n, "authorization violation", ca)
	other := floetest.Certs(t, "demo", []string{"client", "--name", "root", "--role", "cluster"})
	natsRefuses(t, n, "", ca, nats.ClientCert(other+"/root.crt", other+"/root.key"))
	checkNATSRoles(connectNATS(t, n, ca, nats.ClientCert(dir+"/reader.crt", dir+"/reader.key")), connectNATS(t, n, ca, nats.Token(token)))
	peers.NodeJS(t, "nats-core.mjs", natsOf(n), natsOf(n), dir+"/ca.crt", token).WaitLine("passed")
}

// pausedDialer creates connections whose reads block while the channel's single slot is full.
type pausedDialer chan bool

func (gate pausedDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	return pausedConn{conn, gate}, err
}

type pausedConn struct {
	net.Conn
	gate chan bool
}

func (c pausedConn) Read(p []byte) (int, error) {
	c.gate <- true
	<-c.gate
	return c.Conn.Read(p)
}

func TestNATSBacklogIsSpooledAndCounted(t *testing.T) {
	t.Parallel()
	const count = 600
	n := floetest.StartNode(t, "n1", withNATS, "--queue-memory", "8MiB")
	n.Must("create", "A")
	gate := make(pausedDialer, 1)
	slow := connectNATS(t, n, nats.SetCustomDialer(gate)).sub("A")
	client := connectNATS(t, n)
	fast := client.sub("A")
	payload := func(i int) string { return fmt.Sprint(i, strings.Repeat("x", 32<<10)) }
	gate <- true
	for i := range count {
		client.pub("A", payload(i), "k=v")
		fast.expect(payload(i))
	}
	harness.WaitMetric(t, n, func(v float64) bool { return v > 0 }, "floe_spool_bytes")
	<-gate
	for i := range count {
		if m := slow.expect(payload(i)); m.Subject != "A" || m.Header.Get("k") != "v" {
			t.Fatalf("event %d arrived on %s with %q", i, m.Subject, m.Header)
		}
	}
	for family, want := range map[string]float64{
		"floe_topic_published_total": count, "floe_events_offered_total": 2 * count, "floe_events_delivered_total": 2 * count,
		"floe_events_dropped_total": 0, "floe_events_queued": 0, "floe_nats_subscriptions": 2,
	} {
		harness.WaitMetricEqual(t, n, want, family)
	}
}

func TestTraceListsSubscriptionsOfSubjectWithoutTopic(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2, withNATS)
	n := c.Nodes[0]
	billing := connectNATS(t, c.Nodes[1], nats.Name("billing"))
	billing.sub("orders.*")
	billing.sub("other")
	const client = `NATS client "billing" at node n2: matches orders.*` + "\n"
	if got := n.Must("trace", "topic", "orders.new"); !strings.HasSuffix(got, "\norders.new -> "+client) {
		t.Errorf("trace of a subject = %q, want it to end with the subscription", got)
	}
	for _, name := range []string{"orders.new.eu", "orders.*", "a b"} {
		if o := n.Floe("trace", "topic", name); o.Exit != 1 || !strings.Contains(o.Stderr, "no such topic") {
			t.Errorf("trace of %s = %+v, want no such topic", name, o)
		}
	}
	n.Must("create", "orders.new")
	if got := n.Must("trace", "topic", "orders.new"); !strings.HasSuffix(got, "\n  "+client) {
		t.Errorf("trace of a topic = %q, want it to name the client", got)
	}
}

func TestNATSEventsAreTraced(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	n.Must("create", "A")
	client := connectNATS(t, n)
	client.sub("*")
	trace, err := n.Client(floetest.Patience).TraceEvents(t.Context(), "A", 1, floetest.Patience)
	client.must(err)
	defer trace.Close()
	client.pub("A", "x", "cost=3")
	var line api.TraceLine
	for line.Event == nil {
		line, err = trace.Next()
		client.must(err)
	}
	if e := line.Event; e.Came != "published" || e.Cost != 3 || e.Operation != "message" || len(e.Native) != 1 {
		t.Errorf("the trace is %+v", e)
	}
}
