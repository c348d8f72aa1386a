package membership

import (
	"context"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/gossip"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
)

// fakeCluster implements Raft and Peers for the leader n1. The nodes in its down field do not respond.
type fakeCluster struct {
	Raft
	Followers
	Peers
	servers raftnet.Servers
	down    []string
}

func (c *fakeCluster) Leads() bool              { return true }
func (c *fakeCluster) Servers() raftnet.Servers { return c.servers }
func (c *fakeCluster) Lost(id string) bool      { return slices.Contains(c.down, id) }

func (c *fakeCluster) Reconfigure(_ context.Context, _ raft.ConfigurationChangeCommand, member raft.ServerAddress) error {
	c.servers = c.servers.Without(string(member))
	return nil
}

func (c *fakeCluster) Poll(_ context.Context, ids ...string) map[string]discovery.Hello {
	hellos := map[string]discovery.Hello{}
	for _, id := range slices.DeleteFunc(ids, c.Lost) {
		hellos[id] = discovery.Hello{ID: id}
	}
	return hellos
}

func TestRemoveKeepsALiveQuorum(t *testing.T) {
	for name, test := range map[string]struct {
		request RemoveRequest
		code    string
	}{
		"dead voter":             {RemoveRequest{ID: "n3"}, ""},
		"live voter":             {RemoveRequest{ID: "n2"}, rpc.CodeQuorum},
		"unknown node":           {RemoveRequest{ID: "n9"}, rpc.CodeUnknownNode},
		"replace live non-voter": {RemoveRequest{ID: "n4", replace: true}, rpc.CodeDuplicate},
	} {
		c := &fakeCluster{down: []string{"n3"}}
		c.servers = raftnet.Servers{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "n3", Voter: true}, {ID: "n4"}}
		l := &Leader{
			Process: lifecycle.Process{ID: "n1", Log: hclog.NewNullLogger()}, Raft: c, Followers: c, Peers: c,
			View: fsm.New(fsm.Config{}).View, Changing: make(chan struct{}, 1),
			Propose: func(context.Context, fsm.Op, string) (fsm.Result, error) { return fsm.Result{}, nil },
		}
		_, err := l.remove(t.Context(), test.request)
		if rpc.CodeOf(err) != test.code || (len(c.servers) == 3) != (test.code == "") {
			t.Errorf("%s: error = %v, servers = %v, want code %q", name, err, c.servers, test.code)
		}
	}
}

func TestJoinOnBehalfOfAnotherNodeIsRefused(t *testing.T) {
	m := &Member{Life: lifeIn(logstore.Member)}
	if _, err := m.ServeJoin(t.Context(), "n2", JoinRequest{ID: "n3", Address: "h:3"}); rpc.CodeOf(err) != rpc.CodeInvalid {
		t.Errorf("error = %v, want code invalid", err)
	}
}

// A key proof is valid only for the id, process and address that it was made for.
func TestKeyProofCannotBeReusedByAnotherNode(t *testing.T) {
	load := func(key string) *gossip.Ring {
		ring, err := gossip.LoadRing("n", t.TempDir(), []byte(key), nil)
		if err == nil {
			err = ring.Change(gossip.KeyRequest{Action: "add", Key: []byte("fedcba9876543210")})
		}
		if err != nil {
			t.Fatal(err)
		}
		return ring
	}
	n := &Leader{Keys: load("0123456789abcdef")}
	r := JoinRequest{ID: "n4", Nonce: "4", Address: "h:4"}
	r.Keys = load("another secret..").Proofs(r.claim())
	if err := n.checkKeys(r); err != nil {
		t.Errorf("checkKeys with one shared key = %v, want nil", err)
	}
	for what, change := range map[string]func(*JoinRequest){
		"another id": func(r *JoinRequest) { r.ID = "n5" }, "another address": func(r *JoinRequest) { r.Address = "h:5" },
		"another process": func(r *JoinRequest) { r.Nonce = "5" }, "the id alone": func(r *JoinRequest) { r.Keys = []gossip.KeyProof{{ID: n.Keys.IDs()[0]}} },
	} {
		stolen := r
		change(&stolen)
		if err := n.checkKeys(stolen); rpc.CodeOf(err) != rpc.CodeKeys {
			t.Errorf("%s: got %v", what, err)
		}
	}
}
