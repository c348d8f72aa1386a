package nats

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// groupSite is a cluster with TLS and tokens that denies access by default. Each of its topics is durable, and has the
// group billing. HTTP and Ice are plaintext.
type groupSite struct {
	*floetest.Cluster
	ca string
	// workerToken may only subscribe, and shopToken may only publish.
	workerToken, shopToken string
}

func startGroupSite(t *testing.T, topics ...string) *groupSite {
	return startGroupSiteWith(t, nil, topics...)
}

// startGroupSiteWith gives each node further flags.
func startGroupSiteWith(t *testing.T, flags []string, topics ...string) *groupSite {
	s := &groupSite{Cluster: floetest.NewCluster(t, 3, append([]string{withNATS, "--insecure=http"}, flags...)...)}
	var signed [][]string
	for _, n := range s.Nodes {
		// Given an IP address, nats.js verifies the name localhost.
		signed = append(signed, []string{"node", "--id", n.ID, "--host", n.IP + ",localhost"})
	}
	dir := floetest.Certs(t, "demo", signed...)
	s.ca = filepath.Join(dir, "ca.crt")
	for _, n := range s.Nodes {
		n.Flags = slices.Concat(n.Flags, floetest.WithCerts(dir, n.ID))
		n.Start("--bootstrap-expect=3", "--join", s.Peers())
	}
	s.WaitVoters(3)
	first := s.Nodes[0]
	root := harness.TempFile(t, first.Must("token", "add", "root", "--role", "cluster"))
	for _, n := range s.Nodes {
		n.TokenFile = root
	}
	s.workerToken = strings.TrimSpace(first.Must("token", "add", "worker", "--role", "publish", "--subscribe", "orders.>"))
	s.shopToken = strings.TrimSpace(first.Must("token", "add", "shop", "--publish", "orders.>"))
	first.Must("policy", "set", "orders.>", "--durable", "--retry", "1h")
	first.Must(append([]string{"create"}, topics...)...)
	for _, topic := range topics {
		first.Must("group", "add", topic, "billing")
	}
	first.Must("access", "grant", "127.0.0.0/8", "--publish", "orders.ice", "--subscribe", "orders.ice", "--manage", "orders.ice")
	first.Must("access", "default", "deny")
	s.WaitSame()
	return s
}

func (s *groupSite) connect(t *testing.T, n *floetest.Node, token string) natsClient {
	t.Helper()
	return connectNATS(t, n, nats.RootCAs(s.ca), nats.Token(token))
}

// publish returns once the node has acknowledged the events.
func (s *groupSite) publish(t *testing.T, n *floetest.Node, topic string, texts ...string) {
	t.Helper()
	shop := s.connect(t, n, s.shopToken)
	defer shop.Close()
	for _, text := range texts {
		shop.pub(topic, text)
	}
	shop.flush()
}

func (s *groupSite) goWorker(t *testing.T, n *floetest.Node, subject string) groupWorker {
	t.Helper()
	return joinGroup(s.connect(t, n, s.workerToken), subject)
}

func (s *groupSite) jsWorker(t *testing.T, n *floetest.Node, subject, mode string) *peers.Process {
	t.Helper()
	p := peers.NodeJS(t, "nats-worker.mjs", natsOf(n), s.ca, s.workerToken, subject, "billing", mode)
	p.WaitLine("ready")
	return p
}

// groupWorker is a nats.go member of the group billing.
type groupWorker struct {
	natsSub
	client natsClient
}

func joinGroup(c natsClient, subject string) groupWorker {
	c.t.Helper()
	sub, err := c.QueueSubscribeSync(subject, "billing")
	c.must(err)
	c.flush()
	return groupWorker{natsSub{sub, c.t}, c}
}

// finish acknowledges the given events, which must be the next ones in any order, and returns their ids by text.
func (w groupWorker) finish(texts ...string) map[string]string {
	w.t.Helper()
	ids := map[string]string{}
	var got []string
	for range texts {
		m := w.next()
		got = append(got, string(m.Data))
		ids[string(m.Data)] = idOf(w.t, m)
		w.client.must(m.Ack())
	}
	if !harness.SameElements(got, texts) {
		w.t.Fatalf("the worker got %q, want %q", got, texts)
	}
	return ids
}

// expectDone waits until the group's backlog is empty, and checks that no further event has come.
func (w groupWorker) expectDone(n *floetest.Node, topic string) {
	w.t.Helper()
	waitGroupBacklog(w.t, n, topic, 0)
	w.client.flush()
	if count, _, _ := w.Pending(); count != 0 {
		w.t.Errorf("the worker got %d more events, starting with %q", count, w.next().Data)
	}
	w.client.must(w.client.LastError())
}

func idOf(t testing.TB, m *nats.Msg) string {
	t.Helper()
	id := m.Header.Get("floe.id")
	if id == "" {
		t.Fatalf("event %q has no floe.id", m.Data)
	}
	return id
}

func waitGroupBacklog(t testing.TB, n *floetest.Node, topic string, want uint64) {
	t.Helper()
	c := n.Client(floetest.Patience)
	floetest.Eventually(t, floetest.Patience, func() error {
		all, err := c.Groups(t.Context(), topic)
		if err != nil || len(all.Groups) != 1 || all.Groups[0].Backlog != want {
			return fmt.Errorf("want a backlog of %d: %+v, %v", want, all, err)
		}
		return nil
	})
}

func numbered(count int) (texts []string) {
	for i := range count {
		texts = append(texts, fmt.Sprint("order-", i))
	}
	return texts
}
