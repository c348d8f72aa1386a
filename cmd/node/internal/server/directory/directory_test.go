package directory

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
	"floe/fsm"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/clients"
	"floe/transport/delivery"
	"floe/transport/http"
	"floe/transport/http/api"
)

// fixedClient is a NATS client whose state the test sets.
type fixedClient struct {
	number        uint64
	usage         clients.Usage
	subscriptions []clients.Subscription
}

func (c *fixedClient) ID() clients.ID                        { return clients.ID{Kind: clients.NATS, Number: c.number} }
func (c *fixedClient) Info() clients.Info                    { return clients.Info{} }
func (c *fixedClient) Usage() clients.Usage                  { return c.usage }
func (c *fixedClient) Subscriptions() []clients.Subscription { return c.subscriptions }
func (c *fixedClient) Disconnect()                           {}

// testNode implements Cluster with direct calls between nodes.
type testNode struct {
	*Directory
	id       string
	nodes    map[string]*testNode
	handlers map[string]cluster.Handler
	clients  []clients.Client
	hangs    bool
	sent     atomic.Int64 // bytes of replies
}

func (n *testNode) ID() string                              { return n.id }
func (n *testNode) View() *fsm.View                         { return fsm.New(fsm.Config{}).View() }
func (n *testNode) Alive(string) bool                       { return true }
func (n *testNode) Handle(method string, h cluster.Handler) { n.handlers[method] = h }

func (n *testNode) Call(ctx context.Context, id, method string, body []byte) ([]byte, error) {
	to := n.nodes[id]
	if to.hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if to.handlers[method] == nil {
		return nil, &cluster.Refused{Code: cluster.CodeUnknownMethod}
	}
	reply, err := to.handlers[method](ctx, n.id, body)
	to.sent.Add(int64(len(reply)))
	return reply, err
}

// newNodes returns nodes n1, n2 and so on, with the given numbers of clients.
func newNodes(sizes ...int) map[string]*testNode {
	nodes := map[string]*testNode{}
	for i, size := range sizes {
		n := &testNode{id: fmt.Sprint("n", i+1), nodes: nodes, handlers: map[string]cluster.Handler{}}
		for number := range uint64(size) {
			n.clients = append(n.clients, &fixedClient{number: number, usage: clients.Usage{Backlog: number * 7919 % 100}})
		}
		n.Directory = New(Config{
			Cluster: n, Deliveries: func(topics.ID) delivery.TopicStats { return delivery.TopicStats{} },
			Connections: func() []clients.Client { return slices.Clone(n.clients) },
			Others: func() []string {
				return slices.DeleteFunc(slices.Collect(maps.Keys(nodes)), func(id string) bool { return id == n.id })
			},
		})
		n.Serve()
		nodes[n.id] = n
	}
	return nodes
}

func (n *testNode) mustList(t *testing.T, q http.ClientQuery) api.Clients {
	t.Helper()
	page, err := n.List(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	return page
}

func TestPagesListEachOf50000ClientsOnce(t *testing.T) {
	needs.Time(t)
	nodes := newNodes(10_000, 39_999, 1)
	for _, byBacklog := range []bool{false, true} {
		q, listed, last := http.ClientQuery{Limit: 1000, ByBacklog: byBacklog}, map[string]bool{}, uint64(100)
		for pages := 1; ; pages++ {
			nodes["n2"].sent.Store(0)
			page := nodes["n1"].mustList(t, q)
			if sent := nodes["n2"].sent.Load(); page.Total != 50_000 || len(page.Clients) != 1000 || sent > 400_000 {
				t.Fatalf("page %d has %d of %d clients, and n2 sent %d bytes", pages, len(page.Clients), page.Total, sent)
			}
			for _, c := range page.Clients {
				if listed[c.ID] || byBacklog && c.Backlog > last {
					t.Fatalf("%s is repeated or out of order", c.ID)
				}
				listed[c.ID], last = true, c.Backlog
			}
			if q.After = page.Next; q.After == "" {
				break
			}
		}
		if len(listed) != 50_000 {
			t.Errorf("listed %d clients, want 50000", len(listed))
		}
	}
}

func TestUnresponsiveNodesAreNamed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		nodes := newNodes(1, 1, 1)
		nodes["n3"].hangs = true
		const want = "[{n3 it did not respond in time}]"
		page := nodes["n1"].mustList(t, http.ClientQuery{Limit: 10})
		if len(page.Clients) != 2 || fmt.Sprint(page.Missing) != want {
			t.Errorf("page = %+v, want 2 clients and %s", page, want)
		}
		if got := fmt.Sprint(nodes["n1"].CountSubscribers(t.Context(), nil).Missing); got != want {
			t.Errorf("missing from the counts = %s, want %s", got, want)
		}
		if _, err := nodes["n1"].Disconnect(t.Context(), "n3/nats-0", nil); err == nil || err.(*api.Error).Kind != api.UnknownOutcome {
			t.Errorf("disconnecting: %v, want an unknown outcome", err)
		}
	})
}

func TestRatesCoverOnlyTheRecentPeriod(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		nodes := newNodes(0, 1)
		c := nodes["n2"].clients[0].(*fixedClient)
		check := func(want string) {
			t.Helper()
			row := nodes["n1"].mustList(t, http.ClientQuery{Limit: 1, Rates: true}).Clients[0]
			if got := fmt.Sprint(row.PublishRate, row.DeliverRate); got != want {
				t.Errorf("rates = %s, want %s", got, want)
			}
		}
		c.usage = clients.Usage{Published: 1000, Delivered: 1000}
		check("0 0")
		c.usage = clients.Usage{Published: 1010, Delivered: 1400}
		time.Sleep(4 * time.Second)
		check("2.5 100")
		check("2.5 100")
		c.usage.Delivered += 5000
		time.Sleep(time.Minute)
		check("0 0")
	})
}

func TestLongSubscriptionListIsCutAfterTheMatches(t *testing.T) {
	nodes := newNodes(0, 1)
	c := nodes["n2"].clients[0].(*fixedClient)
	for i := range 10_000 {
		c.subscriptions = append(c.subscriptions, clients.Subscription{Pattern: fmt.Sprint(strings.Repeat("a", 200), i)})
	}
	c.subscriptions = append(c.subscriptions, clients.Subscription{Pattern: "z.*"}, clients.Subscription{Pattern: "z.*"})
	row := nodes["n1"].mustList(t, http.ClientQuery{Limit: 1, Match: "z.1"}).Clients[0]
	if sent := nodes["n2"].sent.Load(); row.SubscriptionCount != 10_001 || row.Subscriptions[0] != "z.*" ||
		fmt.Sprint(row.Matching) != "[z.*]" || sent > pageText+1000 {
		t.Errorf("%d subscriptions, first %.10q, matching %q, in %d bytes",
			row.SubscriptionCount, row.Subscriptions[0], row.Matching, sent)
	}
}

func FuzzParseCursor(f *testing.F) {
	for _, seed := range []string{"0:n1/nats-2", "9:ice-subscriber-3", "1:a/b:c/rmr-control-1", "0:/http-1", ":", "0:-"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if k, err := parseCursor(text); err == nil {
			if again, err := parseCursor(k.cursor()); err != nil || *again != *k {
				t.Errorf("%q parses as %v, and that as %v, %v", text, k, again, err)
			}
		}
	})
}
