package http_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/delivery"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

type peerHandler = func(context.Context, string, []byte) ([]byte, error)

// peerPort implements floehttp.Peers for one node of a tracedCluster.
type peerPort struct {
	cluster  *tracedCluster
	handlers map[string]peerHandler
}

func (p *peerPort) Handle(method string, serve peerHandler) { p.handlers[method] = serve }

func (p *peerPort) Call(ctx context.Context, node, method string, body []byte) ([]byte, error) {
	port := p.cluster.ports[node]
	if _, cut := p.cluster.isolated.Load(node); cut {
		<-ctx.Done()
		return nil, errors.New("no response")
	}
	return port.handlers[method](ctx, "n1", body)
}

type namedNode struct {
	*nodes
	id string
}

func (n namedNode) ID() string { return n.id }

// tracedCluster has the servers n1, n2 and n3, which share one state with the topic A.
type tracedCluster struct {
	*tracing // n1
	nodes    map[string]*tracing
	ports    map[string]*peerPort
	isolated sync.Map
}

func newTracedCluster(t *testing.T) *tracedCluster {
	c := &tracedCluster{nodes: map[string]*tracing{}, ports: map[string]*peerPort{}}
	shared := apitest.NewGroup()
	shared.Must(fsm.CreateTopic{Name: "A"})
	for _, id := range []string{"n1", "n2", "n3"} {
		shared.Must(fsm.SetMember{Member: fsm.Member{ID: id}})
		c.ports[id] = &peerPort{c, map[string]peerHandler{}}
		c.nodes[id] = newTracing(t, func(config *floehttp.Config) {
			config.Cluster, config.Nodes, config.Peers = shared, namedNode{&nodes{}, id}, c.ports[id]
		})
	}
	c.tracing = c.nodes["n1"]
	c.group = shared
	return c
}

func (c *tracedCluster) topicAt(node string) *delivery.Topic { return c.nodes[node].hub.Topic("A") }

// fill starts as many traces as a node allows, through n1.
func (c *tracedCluster) fill(t *testing.T) (all []*stream) {
	for range 16 {
		all = append(all, c.open(t, "/v1/trace/topic/next?topic=A&for=1h"))
	}
	return all
}

// remoteTraces returns how many traces of other nodes run on a node. It finds out by taking the rest of the 64.
func (c *tracedCluster) remoteTraces(t *testing.T, node string) int {
	for free := 0; ; free++ {
		call := fmt.Appendf(nil, `{"id":"probe%d","spec":{"topic":"A","count":1}}`, free)
		defer c.ports[node].handlers["trace.end"](t.Context(), "n1", call)
		if reply, err := c.ports[node].handlers["trace.begin"](t.Context(), "n1", call); err != nil ||
			strings.Contains(string(reply), string(api.Limit)) || free > 64 {
			return 64 - free
		}
	}
}

func TestLiveTraceCoversAllNodes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTracedCluster(t)
		s := c.open(t, "/v1/trace/topic/next?topic=A&count=3&for=1h")
		if diff := cmp.Diff(s.first.Coverage, &api.TraceCoverage{Traced: []string{"n1", "n2", "n3"}}); diff != "" {
			t.Errorf("coverage (-got +want):\n%s", diff)
		}
		time.Sleep(30 * time.Second) // longer than a lease
		for _, node := range []string{"n3", "n1", "n2"} {
			c.topicAt(node).Publish(eventOf("1"), nil)
			line := s.next(t)
			if line.Node != node || line.Event == nil || !strings.Contains(line.Event.Why[0], "at node "+node) {
				t.Fatalf("line = %s, want an event at %s", s.Bytes(), node)
			}
		}
		if last := s.next(t); last.Ended != "count" || s.Scan() {
			t.Errorf("last line = %+v, want ended by the count of all nodes", last)
		}
	})
}

func TestLiveTraceNamesNodesThatItDoesNotCover(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTracedCluster(t)
		c.isolated.Store("n3", true)
		s := c.open(t, "/v1/trace/topic/next?topic=A&count=2&for=30s")
		check := func(got *api.TraceCoverage, traced []string, untraced ...api.UntracedNode) {
			t.Helper()
			if diff := cmp.Diff(got, &api.TraceCoverage{Traced: traced, Untraced: untraced}); diff != "" {
				t.Fatalf("coverage (-got +want):\n%s", diff)
			}
		}
		check(s.first.Coverage, []string{"n1", "n2"}, api.UntracedNode{Node: "n3", Why: "it does not respond"})

		c.isolated.Delete("n3")
		check(s.next(t).Coverage, []string{"n3"})
		c.topicAt("n3").Publish(eventOf("1"), nil)
		if line := s.next(t); line.Event == nil || line.Event.Node != "n3" {
			t.Errorf("line = %s, want an event at n3", s.Bytes())
		}

		if err := c.nodes["n2"].fixture.server.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		check(s.next(t).Coverage, nil, api.UntracedNode{Node: "n2", Why: "it is shutting down"})
		if last := s.next(t); last.Ended != "time" {
			t.Errorf("last line = %s, want ended by time", s.Bytes())
		}
	})
}

func TestAbandonedLiveTraceEndsOnAllNodes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTracedCluster(t)
		traces := c.fill(t)
		if c.remoteTraces(t, "n2") != 16 || c.remoteTraces(t, "n3") != 16 {
			t.Fatal("the traces do not run on the other nodes")
		}
		if _, body, _ := c.nodes["n2"].Do(t, "GET", "/v1/trace/topic/next?topic=A&for=1ms", nil); kindOf(body) != "" {
			t.Errorf("the traces of n1 leave none for the clients of n2: %s", body)
		}
		time.Sleep(100 * time.Millisecond)
		c.isolated.Store("n3", true)
		for _, s := range traces {
			s.end()
		}
		time.Sleep(100 * time.Millisecond)
		virtual.Wait()
		if c.remoteTraces(t, "n2") != 0 || c.remoteTraces(t, "n3") != 16 {
			t.Error("want the traces ended at once on n2, and still running on the isolated n3")
		}
		time.Sleep(10 * time.Second)
		if c.remoteTraces(t, "n3") != 0 {
			t.Error("the traces on the isolated node outlived their lease")
		}
	})
}

func TestLiveTraceAppliesGrantOnOtherNodes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTracedCluster(t)
		c.group.Must(fsm.CreateTopic{Name: "B"}, fsm.CreateTopic{Name: "secret"},
			fsm.Link{From: "A", To: "B"}, fsm.Link{From: "A", To: "secret"},
			fsm.SetGrant{Grant: access.Grant{Who: access.Anonymous, Subscribe: []string{"A", "B"}}})
		s := c.open(t, "/v1/trace/topic/next?topic=A&count=2")
		c.topicAt("n2").Publish(eventOf("1"), nil)
		line := s.next(t)
		if line.Event == nil || !slices.Equal(line.Event.Links, []api.TraceLink{{To: "B", Passes: true}}) ||
			strings.Contains(s.Text(), "secret") {
			t.Errorf("line = %s, want only the link to B", s.Bytes())
		}
	})
}
