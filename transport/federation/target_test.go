package federation_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/federation"
)

func eastTopic(name string, id topics.ID) topics.Remote {
	return topics.Remote{Identity: federation.Identity("east", name), Cluster: "E", Topic: id}
}

func TestOnlyADestroyedTargetCountsAsGone(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		east.do(fsm.CreateTopic{Name: "c"}, fsm.DestroyTopic{Name: "c"})
		west.do(fsm.CreateTopic{Name: "a"}, fsm.Link{From: "a", Remote: new(eastTopic("c", 2)), Cost: 5})
		f := west.start("w1", plain)
		const reused, destroyed, lost = 1, 2, 3
		for _, id := range []topics.ID{reused, destroyed, lost} {
			_, err := f.Locate(t.Context(), 1, eastTopic("c", id))
			if errors.Is(err, federation.ErrNoTopic) != (id == destroyed) || !strings.Contains(fmt.Sprint(err), "`floe link a east/c 5`") {
				t.Errorf("id %d: %v", id, err)
			}
			_, err = west.Ask(t.Context(), "e1:1", "federation.link", fmt.Appendf(nil, `{"cluster_id":"E","id":%d}`, id))
			if err == nil {
				t.Errorf("id %d, requested by an older release: %v", id, err)
			}
		}
	})
}

func TestErrorForADestroyedTargetSaysWhetherItWasCreatedAgain(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		east.do(fsm.CreateTopic{Name: "c"}, fsm.DestroyTopic{Name: "c"})
		west.do(fsm.CreateTopic{Name: "a"}, fsm.Link{From: "a", Remote: new(eastTopic("c", 2)), Cost: 5})
		f := west.start("w1", plain)
		wantGone := func(text string) {
			t.Helper()
			_, err := f.Locate(t.Context(), 1, eastTopic("c", 2))
			if !errors.Is(err, federation.ErrNoTopic) || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want ErrNoTopic with %q", err, text)
			}
		}
		wantGone("no such topic")
		east.do(fsm.CreateTopic{Name: "c"})
		wantGone("was created again; to link to the new topic, run `floe link a east/c 5`")
	})
}

func TestSecondNameIsRefusedForACopyOfACluster(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, _ := twoClusters(t, "e1:1")
		west.do(fsm.SetGateways{ClusterID: "E", Gateways: []string{"e1:1"}})
		west.replica("E", "copy").start("copy", plain)
		f := west.start("w1", plain)
		for args, want := range map[[2]string]error{{"b", "copy:1"}: fsm.ErrCluster, {"b", "e1:1"}: nil, {"east", "copy:1"}: nil} {
			if _, err := f.Discover(t.Context(), args[0], args[1:]); !errors.Is(err, want) {
				t.Errorf("%v: %v, want %v", args, err, want)
			}
		}
	})
}

func TestSharedAddressIsTheEntranceOnlyWhileTheNodesAreSilent(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "balancer:1")
		node, _ := east.nodes.Swap("e1:1", nil)
		east.nodes.Store("balancer:1", node)
		west.do(fsm.SetGateways{ClusterID: "E", Gateways: []string{"e1:1"}})
		f := west.start("w1", plain)
		for _, want := range []string{"balancer:1", ""} {
			start := time.Now()
			_, err := f.Locate(t.Context(), 1, eastTopic("b", 1))
			if got, relays := f.Entrance("E"); err != nil || got != want || relays != (want != "") || time.Since(start) > time.Second {
				t.Errorf("entrance = %q, %t, %v after %v; want %q", got, relays, err, time.Since(start), want)
			}
			east.nodes.Store("e1:1", node)
			time.Sleep(time.Minute)
		}
	})
}

func TestSharedAddressIsDialedAgainAfterAFailure(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "balancer:1")
		west.replica("").start("balancer", plain)
		node, _ := east.nodes.Load("e1:1")
		f := west.start("w1", federation.Config{Redial: func(address string) { east.nodes.Store(address, node) }})
		wantResponder(t, f, "")
		wantResponder(t, f, "e1")
	})
}

func TestCopyWithTheSamePrivateAddressesIsRefused(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		expose := func(public string) {
			node, _ := west.nodes.Load("e2:1")
			west.nodes.Store(public, node)
		}
		west.replica("E", "e1", "e2").start("e2", plain)
		expose("copy:1")
		east.join("e2")
		east.start("e2", federation.Config{Drained: yes})
		expose("original:1")
		f := west.start("w1", plain)
		for address, want := range map[string]error{"copy:1": fsm.ErrCluster, "original:1": nil} {
			if _, err := f.Discover(t.Context(), "b", []string{address}); !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", address, err, want)
			}
		}
	})
}

func TestReplacementMovesNoLinksOfANameThatStillWorks(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, _ := twoClusters(t, "e1:1")
		west.do(fsm.SetCluster{Cluster: fsm.Peer{Name: "copy", ID: "E", Addresses: []string{"c1:1"}}})
		west.replica("C", "c1").start("c1", plain)
		f := west.start("w1", plain)
		for _, c := range []struct {
			name, id string
			want     error
		}{{"copy", "C", fsm.ErrCluster}, {"copy", "E", nil}, {"east", "C", nil}} {
			if _, err := f.Replacement(t.Context(), fsm.Peer{Name: c.name, ID: c.id}); !errors.Is(err, c.want) {
				t.Errorf("%s by %s: %v, want %v", c.name, c.id, err, c.want)
			}
		}
	})
}

// olderCluster responds as a node does whose cluster has a member that predates relays.
type olderCluster struct{ replica }

func (o olderCluster) Ask(ctx context.Context, address, method string, body []byte) ([]byte, error) {
	reply, err := o.replica.Ask(ctx, address, method, body)
	return bytes.Replace(reply, []byte(`"relays":true`), []byte(`"relays":false`), 1), err
}

func TestLinkToAnOlderClusterWaitsWhetherOrNotItsTargetExists(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		east.do(fsm.CreateTopic{Name: "c"}, fsm.DestroyTopic{Name: "c"})
		f := federation.New(federation.Config{Cluster: olderCluster{west}})
		for _, target := range []topics.Remote{eastTopic("b", 1), eastTopic("c", 2)} {
			_, err := f.Locate(t.Context(), 1, target)
			if errors.Is(err, federation.ErrNoTopic) || !strings.Contains(fmt.Sprint(err), "upgrade all its nodes") {
				t.Errorf("%s: %v", target.Identity.Name, err)
			}
		}
	})
}

func TestReplacementMovesLinksOnlyOnceTheirClusterIsGone(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		west, _ := twoClusters(t, "e1:1")
		f := west.start("w1", plain)
		to, _ := f.Topic(t.Context(), "east", "b")
		west.do(fsm.CreateTopic{Name: "a"}, fsm.Link{From: "a", Remote: &to})
		other := west.replica("S", "s1")
		other.do(fsm.CreateTopic{Name: "b"})
		other.start("s1", plain)
		successor := fsm.Peer{Name: "east", ID: "S", Addresses: []string{"s1:1"}}

		if _, err := f.Replacement(t.Context(), successor); !errors.Is(err, fsm.ErrCluster) {
			t.Errorf("while east runs: %v, want ErrCluster", err)
		}

		west.nodes.Delete("e1:1")
		if _, err := f.Replacement(t.Context(), successor); err != nil {
			t.Errorf("after east has stopped: %v", err)
		}
	})
}
