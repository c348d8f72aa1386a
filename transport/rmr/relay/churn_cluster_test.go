package relay_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/transport/http/api"
	"floe/transport/rmr/manager"
	"floe/transport/rmr/relay"
)

// ric is a cluster of two nodes that share one state, without Raft. The first node leads.
type ric struct {
	*group
	name  string
	nodes []*ricNode

	// The model of the routes: the sink for each sender with an entry of its own, and for each MEID.
	byName, byAddress, owners map[string]string
}

// ricNode runs a route manager and a relay. It implements manager.Cluster.
type ricNode struct {
	*ric
	id       string
	host     *lanHost
	handlers sync.Map
	manager  *manager.Manager
	stop     func()
	killed   atomic.Bool
}

func newRIC(t *testing.T, l *lan, name string, number int) *ric {
	c := &ric{
		group: &group{Cluster: fakecluster.New(fsm.New(fsm.Config{})), t: t}, name: name,
		byName: map[string]string{}, byAddress: map[string]string{}, owners: map[string]string{},
	}
	id := strings.Repeat(fmt.Sprint(number), 8) + "-0000-0000-0000-000000000000"
	c.apply(fsm.Init{ClusterID: id, Instance: "IceStorm", Version: fsm.ProgramVersion})
	c.StoreConfiguration(c.View().Index+1, raft.Configuration{Servers: []raft.Server{{ID: "n1"}, {ID: "n2"}}})

	for i, id := range []string{"n1", "n2"} {
		ip := fmt.Sprintf("10.0.%d.%d", number, i+1)
		listeners := map[string][]string{"rmr": {ip + ":4560"}, manager.Listener: {ip + ":4561"}}
		c.apply(fsm.SetMember{Member: fsm.Member{ID: id, Incarnation: 1, Addresses: listeners, Supports: fsm.ProgramVersion}})
		c.nodes = append(c.nodes, &ricNode{ric: c, id: id, host: l.attach(name+"-"+id, ip)})
	}
	for _, n := range c.nodes {
		n.start()
		t.Cleanup(func() { n.stop() })
	}
	return c
}

func (n *ricNode) start() {
	m := manager.New(manager.Config{Cluster: n, Dial: n.host.DialContext, Resolve: n.host.lan.resolve})
	r := relay.New(relay.Config{Cluster: n, Source: n.host.ip + ":4560"})
	r.SetDial(n.host.DialContext)

	var running sync.WaitGroup
	running.Go(func() { m.Run(context.Background()) })
	for address, serve := range map[string]func(net.Listener) error{":4560": r.Serve, ":4561": m.Serve} {
		l, err := n.host.Listen("tcp", address)
		if err != nil {
			n.t.Fatal(err)
		}
		running.Go(func() { _ = serve(l) })
	}

	n.manager = m
	n.stop = func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		m.Shutdown(ctx)
		_ = r.Shutdown(ctx)
		n.handlers.Clear()
		running.Wait()
	}
}

// kill stops the node without a word to the leader.
func (n *ricNode) kill() {
	n.killed.Store(true)
	n.stop()
	n.killed.Store(false)
}

func (n *ricNode) ID() string                     { return n.id }
func (n *ricNode) LeaderID() string               { return "n1" }
func (n *ricNode) IsLeader() bool                 { return n.id == "n1" }
func (n *ricNode) LeaderChanged() <-chan struct{} { return nil }

type peerHandler = func(ctx context.Context, from string, body []byte) ([]byte, error)

func (*ricNode) Term() uint64 { return 0 }

func (n *ricNode) ProposeInTerm(ctx context.Context, _ uint64, op fsm.Op, from string) (fsm.Result, error) {
	return n.Propose(ctx, op, from)
}

func (n *ricNode) Handle(method string, h peerHandler) { n.handlers.Store(method, h) }

func (n *ricNode) Call(ctx context.Context, node, method string, body []byte) ([]byte, error) {
	for _, other := range n.nodes {
		if h, runs := other.handlers.Load(method); runs && other.id == node && !n.killed.Load() {
			return h.(peerHandler)(ctx, n.id, body)
		}
	}
	return nil, errors.New("the node is down")
}

// Apps implements http.Apps. The manager's status and the API's have the same JSON fields.
func (c *ric) Apps(ctx context.Context) (apps []api.App) {
	text, err := json.Marshal(c.nodes[0].manager.AllApps(ctx))
	if err := errors.Join(err, json.Unmarshal(text, &apps)); err != nil {
		c.t.Error(err)
	}
	return apps
}
