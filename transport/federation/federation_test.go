package federation_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
	"floe/transport/federation"
)

// network connects test clusters. It maps each address to the RPC handlers of the node there.
type network struct {
	handlers map[string]map[string]func(context.Context, string, []byte) ([]byte, error)
}

// member is a single-node cluster without Raft.
type member struct {
	*fakecluster.Cluster
	*federation.Federation
	network *network
}

func (m *member) Ask(ctx context.Context, addr, method string, body []byte) ([]byte, error) {
	handler := m.network.handlers[addr][method]
	if handler == nil {
		return nil, errors.New("connection refused")
	}
	return handler(ctx, "", body)
}

func (m *member) do(t *testing.T, op fsm.Op) {
	t.Helper()
	if _, err := m.Commit(op); err != nil {
		t.Fatal(err)
	}
}

// move makes the node reachable only at addr.
func (m *member) move(t *testing.T, addr string) {
	for old, handlers := range m.network.handlers {
		if handlers["owner:"+m.View().ClusterID] != nil {
			delete(m.network.handlers, old)
		}
	}
	handlers := map[string]func(context.Context, string, []byte) ([]byte, error){}
	handlers["owner:"+m.View().ClusterID] = func(context.Context, string, []byte) ([]byte, error) { return nil, nil }
	m.Register(func(method string, f func(context.Context, string, []byte) ([]byte, error)) { handlers[method] = f })
	m.network.handlers[addr] = handlers
	m.do(t, fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{"peer": {addr}}}})
}

func (w *network) cluster(t *testing.T, id, addr string) *member {
	m := &member{Cluster: fakecluster.New(fsm.New(fsm.Config{})), network: w}
	m.Federation = federation.New(federation.Config{Cluster: m, Node: "n1",
		LinkProxy: func(t *topics.Topic) []byte { return []byte("link of " + t.Name) }})
	m.do(t, fsm.Init{ClusterID: id, Instance: "IceStorm", Version: fsm.ProgramVersion})
	m.move(t, addr)
	return m
}

func newNetwork() *network {
	return &network{handlers: map[string]map[string]func(context.Context, string, []byte) ([]byte, error){}}
}

func TestLinkIsFoundAgainAfterTheOtherClusterMoved(t *testing.T) {
	ctx := t.Context()
	w := newNetwork()
	west, east := w.cluster(t, "west-id", "w:1"), w.cluster(t, "east-id", "e:1")
	east.do(t, fsm.CreateTopic{Name: "b"})
	peer, err := west.Discover(ctx, "east", []string{"dead:1", "e:1"})
	if err != nil || peer.ID != "east-id" || !slices.Equal(peer.Addresses, []string{"dead:1", "e:1"}) {
		t.Fatalf("discover: %+v, %v", peer, err)
	}
	west.do(t, fsm.SetCluster{Cluster: peer})
	remote, err := west.Topic(ctx, "east", "b")
	want := topics.Remote{Identity: topics.Identity{Name: "topic.b", Category: "east"}, Cluster: "east-id", Topic: east.View().Graph.Topic("b").ID}
	if err != nil || remote.Identity != want.Identity || remote.Cluster != want.Cluster || remote.Topic != want.Topic {
		t.Fatalf("topic: %+v, %v, want %+v", remote, err, want)
	}
	proxy := func() string {
		p, err := west.LinkProxy(ctx, remote.Cluster, remote.Topic)
		if err != nil {
			return err.Error()
		}
		return string(p)
	}
	if got := proxy(); got != "link of b" {
		t.Errorf("proxy: %s", got)
	}
	east.move(t, "e:2")
	if _, err := west.LinkProxy(ctx, remote.Cluster, remote.Topic); !errors.Is(err, federation.ErrUnreachable) {
		t.Errorf("all nodes moved at once: %v", err)
	}
	peer.Addresses = []string{"e:2"}
	west.do(t, fsm.SetCluster{Cluster: peer})
	if got := proxy(); got != "link of b" {
		t.Errorf("proxy after the move: %s", got)
	}
}

func TestLookupFailuresReturnTypedErrors(t *testing.T) {
	ctx := t.Context()
	w := newNetwork()
	west, east := w.cluster(t, "west-id", "w:1"), w.cluster(t, "east-id", "e:1")
	if _, err := west.Topic(ctx, "east", "b"); !errors.Is(err, fsm.ErrNoCluster) {
		t.Errorf("unknown cluster: %v", err)
	}
	west.do(t, fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "east-id", Addresses: []string{"e:1"}}})
	if _, err := west.Topic(ctx, "east", "b"); !errors.Is(err, federation.ErrNoTopic) {
		t.Errorf("unknown topic: %v", err)
	}
	east.Fail(errors.New("no quorum"))
	if _, err := west.Topic(ctx, "east", "b"); !errors.Is(err, federation.ErrUnreachable) {
		t.Errorf("remote node without quorum: error = %v, want ErrUnreachable", err)
	}
	w.handlers["e:1"] = w.handlers["w:1"]
	if _, err := west.Topic(ctx, "east", "b"); !errors.Is(err, federation.ErrOtherCluster) {
		t.Errorf("another cluster at the address: %v", err)
	}
	if _, err := west.Discover(ctx, "north", []string{"dead:1"}); !errors.Is(err, federation.ErrUnreachable) {
		t.Errorf("discover: %v", err)
	}
	if _, err := west.LinkProxy(ctx, "no-id", 1); !errors.Is(err, fsm.ErrNoCluster) {
		t.Errorf("link to an unknown cluster id: %v", err)
	}
}

func TestGatewaysPreferVotersAndStopAtSeven(t *testing.T) {
	v := &fsm.View{}
	for i := range 103 {
		v.Members = append(v.Members, fsm.Member{ID: fmt.Sprint(i)})
		v.Servers = append(v.Servers, fsm.Server{ID: fmt.Sprint(i), Voter: i >= 100})
	}
	var ids []string
	for _, m := range federation.Gateways(v, func(m fsm.Member) bool { return m.ID != "1" && m.ID != "101" }) {
		ids = append(ids, m.ID)
	}
	if got, want := fmt.Sprint(ids), "[100 102 0 2 3 4 5]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
