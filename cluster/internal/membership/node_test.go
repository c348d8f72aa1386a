package membership

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/gossip"
	"floe/cluster/internal/health"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
)

// node is the Joiner and Member of n5, with a real lifecycle and discovery. A test scripts the other nodes' responses.
type node struct {
	*Joiner
	member *Member
	t      *testing.T
	log    strings.Builder
	wiped  bool

	mu      sync.Mutex
	hellos  map[string]any // responses to hellos, by address
	replies []any          // successive responses to other calls; the last is repeated
	targets []string       // of those calls
	last    string         // the method and body of the last one
}

// respond is a response that is computed during the call. Any other is an error, or a value to send as JSON.
type respond func(context.Context) any

var (
	errDown         = rpc.Unsent(syscall.ECONNREFUSED)
	hang    respond = func(ctx context.Context) any { <-ctx.Done(); return ctx.Err() }
)

func refusal(code string) error { return rpc.Refuse(code, "refused (%s)", code) }

func newNode(t *testing.T, state logstore.Phase, rejoin bool, replies ...any) *node {
	n := &node{t: t, hellos: map[string]any{}, replies: replies}
	self, identity := process("n5", &n.log), logstore.Identity{NodeID: "n5", Incarnation: "0", State: state}
	if self.Dir = t.TempDir(); state != logstore.New {
		identity.ClusterID, identity.Incarnation = "c", "7"
	}
	life, replica, book := lifecycle.NewMachine(self.Dir, identity, rejoin), fsm.New(fsm.Config{}), discovery.NewBook("n5")
	peers := &discovery.Service{
		Process: self, Life: life, State: replica, Book: book, Witness: discovery.NewWitness(nil),
		RPC:  &rpc.Endpoint{ID: "n5", Life: life, State: replica, Book: book, Transport: n},
		Raft: func() *raftnet.Raft { return nil }, Self: func() discovery.Hello { return discovery.Hello{ID: "n5", Supports: fsm.ProgramVersion} },
		StoredIndex: func() (uint64, error) { return 0, nil },
	}
	n.Joiner = &Joiner{
		Process: self, Settings: Settings{Rejoin: rejoin}, Life: life, Peers: peers, Keys: new(gossip.Ring),
		Problems: health.NewProblems(self.Log), CallAddress: n.Call, Acceptances: make(chan Acceptance),
		Wipe: func() error {
			if s := life.State(); s != lifecycle.New && s != lifecycle.Left {
				t.Errorf("data deleted in the state %s, which cannot start without it", s)
			}
			n.wiped = true
			return nil
		},
	}
	leaders := raftnet.NewLeaderWatch()
	leaders.Set("n1")
	n.member = &Member{
		Process: self, Life: life, Peers: peers, Leaders: leaders, Problems: n.Problems, Call: n.Call, CallAddress: n.Call,
		Running: func() (*raftnet.Raft, *Leader) { return nil, nil },
		AwaitLeader: func(context.Context, time.Time) (string, error) {
			if leaders.ID() == "" {
				return "", refusal(rpc.CodeNoQuorum)
			}
			return leaders.ID(), nil
		},
	}
	return n
}

// meet puts nodes into the join list, at the addresses a:1, b:1 and so on. Each is a hello or an error.
func (n *node) meet(hellos ...any) *node {
	for i, h := range hellos {
		address := string(rune('a'+i)) + ":1"
		n.Join, n.hellos[address] = append(n.Join, address), h
	}
	return n
}

func memberHello(id string) discovery.Hello {
	return discovery.Hello{ID: id, Nonce: "of " + id, Cluster: "c", State: logstore.Member, Leader: "n1", Supports: fsm.OldestPeer}
}

func newHello(id string, expect int) discovery.Hello {
	return discovery.Hello{ID: id, Nonce: "of " + id, State: logstore.New, Expect: expect, Supports: fsm.OldestPeer}
}

func (n *node) Call(ctx context.Context, target, method string, body []byte) ([]byte, error) {
	n.mu.Lock()
	reply := n.hellos[target]
	if method != "cluster.hello" {
		reply = n.replies[min(len(n.targets), len(n.replies)-1)]
		n.targets, n.last = append(n.targets, target), method+" "+string(body)
	}
	n.mu.Unlock()
	if f, ok := reply.(respond); ok {
		reply = f(ctx)
	}
	if err, ok := reply.(error); ok {
		return nil, err
	}
	return json.Marshal(reply)
}

func (n *node) wantCalls(targets string) {
	n.t.Helper()
	equal(n.t, "calls", strings.Join(n.targets, " "), targets)
}

// breakDisk makes every write of the identity fail.
func (n *node) breakDisk() { wantError(n.t, os.RemoveAll(n.Dir), "") }

// failure returns the error that stops the process, or nil.
func (n *node) failure() error {
	select {
	case err := <-n.Life.Failed():
		return err
	default:
		return nil
	}
}
