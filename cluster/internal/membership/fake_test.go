package membership

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/gossip"
	"floe/cluster/internal/health"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/raftnet/rafttest"
	"floe/cluster/internal/rpc"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func TestMain(m *testing.M) { os.Exit(virtual.TempInMemory{M: m}.Run()) }

// run runs a subtest in virtual time.
func run(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { virtual.Test(t, test) })
}

// wantText checks that got contains want, and is empty if want is.
func wantText(t *testing.T, what, got, want string) {
	t.Helper()
	if (got == "") != (want == "") || !strings.Contains(got, want) {
		t.Errorf("%s = %q, want %q", what, got, want)
	}
}

// wantError applies wantText to "code: text".
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	got := ""
	if err != nil {
		got = rpc.CodeOf(err) + ": " + err.Error()
	}
	wantText(t, "error", got, want)
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s = %+v, want %+v", what, got, want)
	}
}

func process(id string, log io.Writer) lifecycle.Process {
	return lifecycle.Process{
		ID: id, Nonce: id, Address: id + ":1", Started: time.Now(), Election: time.Second, PollTimeout: time.Second,
		Log: hclog.New(&hclog.LoggerOptions{Output: log, DisableTime: true}),
	}
}

func keyring(t *testing.T, key string) *gossip.Ring {
	ring, err := gossip.LoadRing("n", t.TempDir(), fmt.Appendf(nil, "%16s", key), nil)
	if err != nil {
		t.Fatal(err)
	}
	return ring
}

// fakeCluster is the Leader n1 with a real state. It implements Raft, Followers and Peers, so that a test can hold the
// cluster between any two steps of a change.
type fakeCluster struct {
	*Leader
	t       *testing.T
	state   *fsm.State
	servers raftnet.Servers // the latest configuration
	hellos  map[string]*discovery.Hello
	lost    map[string]bool // nodes that do not respond to heartbeats
	bare    map[string]bool // nodes whose Raft address has no incarnation
	deposed bool
	stalled bool // replication makes no progress

	// on holds functions that run before a step, such as "AddVoter" or "Poll", and may fail it.
	on    map[string]func() error
	steps []string // the changes that were attempted
	from  string   // the origin of the last proposal
	log   strings.Builder
}

// newCluster returns a cluster of the nodes n1, n2 and so on, one for each letter, all of incarnation 7: v is a voter,
// j a joining node and n a permanent non-voter. A capital letter means that the node is down.
func newCluster(t *testing.T, version uint32, nodes string) *fakeCluster {
	c := &fakeCluster{
		t: t, state: fsm.New(fsm.Config{}), hellos: map[string]*discovery.Hello{},
		lost: map[string]bool{}, bare: map[string]bool{}, on: map[string]func() error{},
	}
	c.Leader = &Leader{
		Process: process("n1", &c.log), Cluster: "c", Raft: c, Followers: c, Peers: c, Book: discovery.NewBook("n1"),
		Keys: new(gossip.Ring), Problems: health.NewProblems(hclog.NewNullLogger()),
		View: c.state.View, Propose: c.propose, Changing: make(chan struct{}, 1),
		CallAddress: func(_ context.Context, address, method string, _ []byte) ([]byte, error) {
			return nil, c.step(method, address)
		},
	}
	c.state.StoreConfiguration(2000, raft.Configuration{}) // leaves room for lagging nodes
	c.apply(fsm.Init{ClusterID: "c", Instance: "i", Version: version})
	for i, kind := range []byte(strings.ToLower(nodes)) {
		id := fmt.Sprint("n", i+1)
		c.apply(fsm.SetMember{Member: fsm.Member{ID: id, Incarnation: 7, Supports: fsm.ProgramVersion, NonVoter: kind == 'n'}})
		c.servers = append(c.servers, fsm.Server{ID: id, Voter: kind == 'v'})
		if c.lost[id] = kind != nodes[i]; !c.lost[id] {
			c.hellos[id] = &discovery.Hello{ID: id, Nonce: id, Address: id + ":1", Incarnation: 7, Supports: fsm.ProgramVersion}
		}
	}
	rafttest.Configure(c.state, c.servers)
	for _, h := range c.hellos {
		h.Applied = c.LastIndex()
	}
	return c
}

func (c *fakeCluster) apply(op fsm.Op) {
	c.t.Helper()
	if refused := rafttest.Apply(c.t, c.state, op).Refused; refused != nil {
		c.t.Fatal(refused)
	}
}

// arrange applies a table row's function, which may be nil.
func (c *fakeCluster) arrange(f func(*fakeCluster)) *fakeCluster {
	if f != nil {
		f(c)
	}
	return c
}

func failing(step string, err error) func(*fakeCluster) {
	return func(c *fakeCluster) { c.on[step] = func() error { return err } }
}

// busy begins another membership change, which never ends.
func busy(c *fakeCluster) { c.Changing <- struct{}{} }

func (c *fakeCluster) step(name, argument string) error {
	c.steps = append(c.steps, strings.TrimSpace(name+" "+argument))
	if f := c.on[name]; f != nil {
		return f()
	}
	return nil
}

func (c *fakeCluster) wantSteps(want string) {
	c.t.Helper()
	equal(c.t, "steps", strings.Join(c.steps, ", "), want)
}

func (c *fakeCluster) propose(_ context.Context, op fsm.Op, from string) (fsm.Result, error) {
	if err := c.step(strings.TrimPrefix(fmt.Sprintf("%T", op), "fsm."), ""); err != nil {
		return fsm.Result{}, err
	}
	c.from = from
	result := rafttest.Apply(c.t, c.state, op)
	if result.Refused != nil {
		return result, result.Refused
	}
	return result, nil
}

func (c *fakeCluster) Reconfigure(_ context.Context, change raft.ConfigurationChangeCommand, member raft.ServerAddress) error {
	if len(c.Changing) == 0 {
		c.t.Errorf("%v %s without the lock", change, member)
	}
	if err := c.step(change.String(), string(member)); err != nil {
		return err
	}
	id, _ := raftnet.ParseMemberAddress(member)
	if c.servers = c.servers.Without(id); change != raft.RemoveServer {
		c.servers = append(c.servers, fsm.Server{ID: id, Voter: change == raft.AddVoter})
	}
	rafttest.Configure(c.state, c.servers)
	return nil
}

func (c *fakeCluster) Poll(_ context.Context, ids ...string) map[string]discovery.Hello {
	hellos := map[string]discovery.Hello{}
	if f := c.on["Poll"]; f != nil && f() != nil {
		return hellos
	}
	for id, h := range c.hellos {
		if slices.Contains(ids, id) {
			hellos[id] = *h
		}
	}
	return hellos
}

func (c *fakeCluster) Incarnation(id string) uint64 {
	if c.bare[id] {
		return 0
	}
	return 7
}

func (c *fakeCluster) OfferLeadership(_ context.Context, id string) error { return c.step("Offer", id) }
func (c *fakeCluster) Leads() bool                                        { return !c.deposed }
func (c *fakeCluster) Servers() raftnet.Servers                           { return c.servers }
func (c *fakeCluster) LastIndex() uint64                                  { return c.View().Index }
func (c *fakeCluster) Lost(id string) bool                                { return c.lost[id] }
func (c *fakeCluster) Follows(id string) bool                             { return !c.lost[id] }
func (c *fakeCluster) ReplicatedAfter(string, time.Time) bool             { return !c.stalled }
func (c *fakeCluster) AddressOf(id string) (string, bool)                 { return id + ":1", true }
func (c *fakeCluster) VoterAddresses() map[string]string                  { return map[string]string{"n1": "n1:1"} }

// within returns a context with a timeout.
func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}
