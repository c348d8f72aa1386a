package federation_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/federation"
)

type handler = func(context.Context, string, []byte) ([]byte, error)

// world maps the peer addresses ID:1 to nodes, of which several may share a state. A nil node never responds.
type world struct {
	t     *testing.T
	nodes sync.Map
}

type replica struct {
	*fakecluster.Cluster
	*world
}

func (w *world) Ask(ctx context.Context, addr, method string, body []byte) ([]byte, error) {
	node, listens := w.nodes.Load(addr)
	if !listens {
		return nil, syscall.ECONNREFUSED
	}
	if node == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return node.(map[string]handler)[method](ctx, "", body)
}

// replica returns the state of a cluster, or an empty one if id is "".
func (w *world) replica(id string, members ...string) replica {
	r := replica{fakecluster.New(fsm.New(fsm.Config{})), w}
	if id != "" {
		r.do(fsm.Init{ClusterID: id, Instance: "IceStorm", Version: fsm.ProgramVersion})
	}
	r.join(members...)
	return r
}

func (r replica) do(ops ...fsm.Op) {
	r.t.Helper()
	for _, op := range ops {
		if _, err := r.Commit(op); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r replica) join(ids ...string) {
	for _, id := range ids {
		r.do(fsm.SetMember{Member: fsm.Member{ID: id, Addresses: map[string][]string{"peer": {id + ":1"}}}})
	}
}

// start runs a node until the test ends.
func (r replica) start(id string, c federation.Config) *federation.Federation {
	c.Cluster, c.Node, c.Propose = r, id, r.Propose
	c.LinkProxy = func(*topics.Topic) []byte { return []byte(id) }
	c.IceAddresses = func(m fsm.Member) []string { return []string{m.ID + ":2"} }
	f, handlers := federation.New(c), map[string]handler{}
	f.Register(func(method string, serve handler) { handlers[method] = serve })
	r.nodes.Store(id+":1", handlers)
	var running sync.WaitGroup
	running.Go(func() { _ = f.Run(r.t.Context()) })
	r.t.Cleanup(running.Wait)
	return f
}

var plain federation.Config

// twoClusters returns west, which knows east by the given addresses. East has the topic b, and its node e1 runs.
func twoClusters(t *testing.T, addresses ...string) (west, east replica) {
	w := &world{t: t}
	west, east = w.replica("W", "w1"), w.replica("E", "e1")
	west.do(fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "E", Addresses: addresses}})
	east.do(fsm.CreateTopic{Name: "b"})
	east.start("e1", plain)
	return west, east
}

func wantResponder(t *testing.T, f *federation.Federation, want string) {
	t.Helper()
	if got, err := f.LinkProxy(t.Context(), "E", 1); string(got) != want {
		t.Errorf("LinkProxy = %q, %v, want that of %s", got, err, want)
	}
}

func yes() bool { return true }
func no() bool  { return false }

func TestWrongEmptyRemovedAndSilentNodesCostOneAttempt(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "empty:1", "wrong:1", "removed:1", "silent:1", "e1:1")
		west.replica("").start("empty", plain)
		west.replica("X").start("wrong", plain)
		east.start("removed", federation.Config{Removed: yes})
		west.nodes.Store("silent:1", nil)
		f, start := west.start("w1", plain), time.Now()
		wantResponder(t, f, "e1")
		wantResponder(t, f, "e1")
		if took := time.Since(start); took != 250*time.Millisecond {
			t.Errorf("two requests took %v", took)
		}
		if p, err := f.Discover(t.Context(), "east", []string{"empty:1", "e1:1"}); p.ID != "E" || len(p.Gateways) != 1 ||
			p.Instance != "IceStorm" || !slices.Equal(p.Addresses, []string{"empty:1", "e1:1"}) {
			t.Errorf("Discover = %+v, %v", p, err)
		}
	})
}

func TestEachAddressOfANameIsTried(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "name:1")
		west.replica("").start("name", plain)
		east.start("127.0.0.3", plain)
		wantResponder(t, west.start("w1", federation.Config{LookupHost: func(context.Context, string) ([]string, error) {
			return []string{"127.0.0.2", "127.0.0.3"}, nil
		}}), "127.0.0.3")
	})
}

func TestGatewaysAreReplicatedOncePerChange(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		west.start("w1", plain)
		other := west.start("no gateway", plain)
		wantResponder(t, other, "e1")
		after := func(wait time.Duration, proposals int, gateways ...string) {
			t.Helper()
			time.Sleep(wait)
			virtual.Wait()
			p := west.View().Clusters[0]
			if got := len(west.Proposals()); got != proposals || !slices.Equal(p.Gateways, gateways) || p.Addresses[0] != "e1:1" {
				t.Fatalf("%+v after %d proposals, want %v after %d", p, got, gateways, proposals)
			}
		}
		after(10*time.Second, 1, "e1:1")
		east.join("e2")
		east.start("e2", plain)
		after(10*time.Second, 2, "e1:1", "e2:1")

		// e1 is removed without noticing, and keeps its outdated replica.
		outdated := west.replica("E", "e1", "e2")
		outdated.do(fsm.CreateTopic{Name: "b"})
		outdated.Fail(errors.New("no quorum"))
		outdated.start("e1", plain)
		east.do(fsm.DropMember{ID: "e1"})
		after(10*time.Second, 3, "e2:1")
		wantResponder(t, other, "e2")
		wantResponder(t, west.start("restarted", plain), "e2")
		west.nodes.Delete("e2:1")
		after(time.Minute, 3, "e2:1")
	})
}

func TestReceivesDistinguishesDeathFromSilence(t *testing.T) {
	dead := federation.Config{Alive: func(string) bool { return false }}
	silence := func(e replica) { e.nodes.Store("e2:1", nil) }
	isolate := func(e replica) { e.Fail(errors.New("no quorum")) }
	drop := fsm.DropMember{ID: "e2"}
	for name, tt := range map[string]struct {
		change          func(east replica)
		receives, known bool
	}{
		"running":                {func(replica) {}, true, true},
		"running, though failed": {func(e replica) { e.start("e1", dead) }, true, true},
		"exited":                 {func(e replica) { e.nodes.Delete("e2:1") }, false, true},
		"drained":                {func(e replica) { e.start("e2", federation.Config{Drained: yes}) }, false, true},
		"emptied":                {func(e replica) { e.replica("").start("e2", plain) }, false, true},
		"in another cluster":     {func(e replica) { e.replica("X").start("e2", plain) }, false, true},
		"no member":              {func(e replica) { e.do(drop) }, false, true},
		"unknown to a minority":  {func(e replica) { e.do(drop); isolate(e) }, false, false},
		"silent":                 {silence, false, false},
		"silent, but alive": {func(e replica) {
			silence(e)
			e.start("e1", federation.Config{Alive: func(string) bool { return true }})
		}, false, false},
		"neither drained nor removed": {func(e replica) { e.start("e2", federation.Config{Drained: no, Removed: no}) }, true, true},
		"another member at its address": {func(e replica) {
			e1, _ := e.nodes.Load("e1:1")
			e.nodes.Store("e2:1", e1)
		}, false, true},
		"silent and failed":     {func(e replica) { silence(e); e.start("e1", dead) }, false, true},
		"failed for a minority": {func(e replica) { silence(e); e.start("e1", dead); isolate(e) }, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				west, east := twoClusters(t, "e1:1")
				east.join("e2")
				east.start("e2", plain)
				tt.change(east)
				f := west.start("no gateway", plain)
				for _, address := range []string{"e2:1", "e2:2"} {
					if receives, known := f.Receives(t.Context(), "E", address); receives != tt.receives || known != tt.known {
						t.Errorf("Receives(%s) = %t, %t", address, receives, known)
					}
				}
			})
		})
	}
}

func TestSuccessorIsReportedAndItsTopicsAreMatchedByName(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, _ := twoClusters(t, "dead:1", "e1:1")
		f := west.start("w1", plain)
		to, _ := f.Topic(t.Context(), "east", "b")
		elsewhere := topics.Remote{Identity: federation.Identity("north", "c"), Cluster: "N", Topic: 1}
		west.do(fsm.CreateTopic{Name: "a"}, fsm.Link{From: "a", Remote: &to}, fsm.Link{From: "a", Remote: &elsewhere})
		next := west.replica("E2", "e1")
		next.do(fsm.CreateTopic{Name: "has the id of b"})
		next.start("e1", plain)
		time.Sleep(5 * time.Second)
		if got := fmt.Sprint(f.Problems()); !strings.Contains(got, "`floe clusters add east e1:1 --replace`") {
			t.Errorf("problems = %s", got)
		}
		peer, _ := f.Discover(t.Context(), "east", []string{"e1:1"})
		if _, err := f.Replacement(t.Context(), peer); !errors.Is(err, federation.ErrNoTopic) || !strings.Contains(err.Error(), `"b"`) {
			t.Errorf("without the topic: %v", err)
		}
		next.Fail(errors.New("no quorum"))
		if _, err := f.Replacement(t.Context(), peer); !errors.Is(err, federation.ErrUnreachable) {
			t.Errorf("without quorum: %v", err)
		}
		next.do(fsm.CreateTopic{Name: "b"})
		op, err := f.Replacement(t.Context(), peer)
		if err != nil || op.Topics["b"] != next.View().Graph.Topic("b").ID {
			t.Fatalf("Replacement = %+v, %v", op, err)
		}
		west.do(op)
		if got := f.Problems(); got != nil {
			t.Errorf("problems = %s", got)
		}
	})
}

func TestSuggestedCommandQuotesTheName(t *testing.T) {
	west := (&world{t: t}).replica("W")
	f := west.start("w1", plain)
	for name, want := range map[string]string{"it's $x": `add 'it'"'"'s $x' HOST:PORT --replace`, "-x": "add --replace -- -x HOST:PORT"} {
		west.do(fsm.SetCluster{Cluster: fsm.Peer{Name: name, ID: "E"}})
		if _, err := f.Topic(t.Context(), name, "b"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error = %v, want %s", err, want)
		}
	}
}

func TestRecentReportOfRunningNodeOutlastsFailedRequests(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		f := west.start("w1", plain)
		want := func(address, result string) {
			t.Helper()
			if got := fmt.Sprint(f.Receives(t.Context(), "E", address)); got != result {
				t.Errorf("Receives(%s) = %s, want %s", address, got, result)
			}
		}
		want("e1:2", "true true")
		west.nodes.Delete("e1:1")
		time.Sleep(9 * time.Second)
		want("e1:2", "true true")
		want("e2:2", "false false")
		time.Sleep(time.Second)
		want("e1:2", "false false")

		east.start("e1", plain)
		want("e1:2", "true true")
		east.start("e1", federation.Config{Drained: yes})
		want("e1:2", "false true")
		west.nodes.Delete("e1:1")
		want("e1:2", "false false")
	})
}

func TestOnlyGatewaysReplicateAddressesWithinLimits(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		east.join(strings.Repeat("x", 300))
		for id, want := range []string{"[]", "[e1:1]"} {
			west.start(fmt.Sprint("w", id), plain) // w0 is no gateway
			time.Sleep(5 * time.Second)
			if got := fmt.Sprint(west.View().Clusters[0].Gateways); got != want {
				t.Errorf("with w%d: gateways = %s, want %s", id, got, want)
			}
		}
	})
}

func TestAddressesOfEveryNameAreTriedAndTheResponderComesFirst(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "dead:1")
		west.do(fsm.SetCluster{Cluster: fsm.Peer{Name: "second name", ID: "E", Addresses: []string{"e1:1"}}})
		east.join("a")
		west.nodes.Store("a:1", nil) // the first of the gateways
		f, start := west.start("w1", plain), time.Now()
		wantResponder(t, f, "e1")
		wantResponder(t, f, "e1")
		if took := time.Since(start); took != 0 {
			t.Errorf("two requests took %v", took)
		}
	})
}

func TestTrackingAnUnreachableClusterKeepsItsAddressesAndProposesNothing(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		west.do(fsm.SetCluster{Cluster: fsm.Peer{Name: "north", ID: "N", Addresses: []string{"dead:1"}}})
		east.join("e2")
		f := west.start("w1", plain)
		time.Sleep(9 * time.Second)
		west.nodes.Delete("e1:1")
		time.Sleep(10 * time.Second)
		if got := len(west.Proposals()); got != 1 || f.Problems() != nil {
			t.Errorf("%d proposals, problems %q", got, f.Problems())
		}
		east.start("e2", plain)
		wantResponder(t, f, "e2")
	})
}

func TestReplacementListsAFewMissingTopicsAndIgnoresLocalLinks(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, _ := twoClusters(t, "e1:1")
		west.do(fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "local"}, fsm.Link{From: "a", To: "local"})
		for i := range 7 {
			west.do(fsm.Link{From: "a", Remote: &topics.Remote{Identity: federation.Identity("east", fmt.Sprint(i)), Cluster: "E", Topic: 1}})
		}
		west.replica("E2", "e1").start("e1", plain)
		_, err := west.start("w1", plain).Replacement(t.Context(), fsm.Peer{Name: "east", ID: "E2", Addresses: []string{"e1:1"}})
		if want := `: "0", "1", "2", "3", "4" and 2 more; nothing was changed`; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error = %v, want %s", err, want)
		}
	})
}
