package health

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet/rafttest"
	"floe/cluster/internal/replica"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
)

// comparison runs CompareStates, and responds to its hellos in the place of the nodes n1 to n4. n4 is a non-voter.
type comparison struct {
	mu       sync.Mutex
	hellos   map[string]discovery.Hello
	polled   []string
	diverged chan struct{}
}

func compare(ctx context.Context, n *node) *comparison {
	rafttest.Configure(n.State, append(n.raft.Servers(), fsm.Server{ID: "n4"}))
	c, marks := &comparison{hellos: map[string]discovery.Hello{}, diverged: make(chan struct{})}, new(replica.Marks)
	marks.SetCurrent(n.State.View())
	book, life := discovery.NewBook(n.ID), lifecycle.NewMachine("", logstore.Identity{ClusterID: "c"}, false)
	for _, id := range []string{"n1", "n2", "n3", "n4"} {
		book.Heard(id, id)
		c.hellos[id] = discovery.Hello{
			ID: id, Nonce: id, Cluster: "c", State: logstore.Member, Applied: n.State.View().Index, Marks: marks.List(),
		}
	}
	self := c.hellos[n.ID]
	peers := &discovery.Service{
		Process: n.Process, Life: life, State: n.State, Book: book, Witness: discovery.NewWitness(nil), Raft: n.Raft,
		RPC:  &rpc.Endpoint{ID: n.ID, Life: life, State: n.State, Book: book, Transport: c},
		Self: func() discovery.Hello { return self },
	}
	go func() {
		if n.CompareStates(ctx, n.raft, marks, peers) {
			close(c.diverged)
		}
	}()
	return c
}

func (c *comparison) Call(_ context.Context, id, _ string, _ []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.polled = append(c.polled, id)
	if c.hellos[id].ID == "" {
		return nil, io.EOF
	}
	return json.Marshal(c.hellos[id])
}

func (c *comparison) change(ids string, edit func(*discovery.Hello)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range strings.FieldsSeq(ids) {
		h := c.hellos[id]
		edit(&h)
		c.hellos[id] = h
	}
}

// round waits for one interval, and returns the nodes that were polled in it.
func (c *comparison) round() string {
	pass(compareInterval)
	c.mu.Lock()
	defer c.mu.Unlock()
	polled := slices.Sorted(slices.Values(c.polled))
	c.polled = nil
	return strings.Join(polled, " ")
}

func TestNodeStopsOnlyIfAMajorityOfVotersHasAnotherState(t *testing.T) {
	for name, test := range map[string]struct {
		differ, halted, problem string
		stops                   bool
	}{
		"all agree":               {"", "", "", false},
		"one voter":               {"n2", "", "the majority agrees with this node", false},
		"a voter and a non-voter": {"n2 n4", "", "the majority agrees with this node", false},
		"two voters":              {"n2 n3", "", "which are the majority", true},
		"two voters, one halted":  {"n2 n3", "n3", "no majority", false},
	} {
		onNode(t, name, 1, 3, func(t *testing.T, n *node) {
			n.Problems.Set("digest", "from an earlier round")
			c := compare(t.Context(), n)
			c.change(test.differ, func(h *discovery.Hello) { h.Marks[0].Digest = "other" })
			c.change(test.halted, func(h *discovery.Hello) { h.Halted = true })
			pass(2 * compareInterval)
			n.wantProblem("digest", test.problem)
			if fired(c.diverged) != test.stops || (n.Failure() != nil) != test.stops {
				t.Errorf("stopped = %v, Failure = %v", fired(c.diverged), n.Failure())
			}
		})
	}
}

func TestComparisonPausesOnceAllNodesAreCurrent(t *testing.T) {
	for name, test := range map[string]struct {
		self          int
		lagging, down string
		rounds        []string
	}{
		"leader":            {1, "", "", []string{"n2 n3", "n2 n3 n4", ""}},
		"follower":          {2, "n4", "", []string{"n1 n3", "n1 n3", ""}},
		"lagging non-voter": {1, "n4", "", []string{"n2 n3", "n2 n3 n4", "n2 n3 n4"}},
		"lagging voter":     {1, "n2", "", []string{"n2 n3", "n2 n3 n4", "n2 n3"}},
		"voter down":        {2, "", "n3", []string{"n1 n3", "n1 n3", "n1 n3"}},
	} {
		onNode(t, name, test.self, 3, func(t *testing.T, n *node) {
			c := compare(t.Context(), n)
			c.change(test.lagging, func(h *discovery.Hello) { h.Applied-- })
			c.change(test.down, func(h *discovery.Hello) { h.ID = "" })
			if got := []string{c.round(), c.round(), c.round()}; !slices.Equal(got, test.rounds) {
				t.Errorf("polled %q, want %q", got, test.rounds)
			}
			if rafttest.Apply(t, n.State, fsm.Barrier{}); c.round() == "" {
				t.Error("a change did not resume the comparison")
			}
		})
	}
}

func TestLagIsReportedUntilTheComparisonEnds(t *testing.T) {
	onNode(t, "non-voter", 2, 3, func(t *testing.T, n *node) {
		n.ID = "n4"
		ctx, cancel := context.WithCancel(t.Context())
		c := compare(ctx, n)
		c.round()
		c.change("n1 n2", func(h *discovery.Hello) { h.Applied++ })
		pass(lagLimit + compareInterval - time.Second)
		n.wantProblem("behind", "")
		pass(time.Second)
		n.wantProblem("behind", "behind: node n3, node n4")
		cancel()
		pass(0)
		n.wantProblem("behind", "")
	})
}
