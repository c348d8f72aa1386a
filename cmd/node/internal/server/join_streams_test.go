package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/transport/native"
)

func TestNodeThatJoinsAnotherClusterSendsItsEventsOnlyThere(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	start := func(id string, join ...string) *Node {
		config := singleNodeConfig(t, map[string]string{"peer": ":0", "http": ":0"})
		config.ID = id
		config.Join = join
		n := runConfiguredNode(t, config)
		floetest.Eventually(t, floetest.Patience, n.ready)
		return n
	}
	follow := func(n *Node) *native.Follower {
		_, err := n.cluster.Propose(ctx, fsm.CreateTopic{Name: "A"}, "test")
		must(err)
		f, err := n.native.Follow(ctx, []string{"*"}, nil)
		must(err)
		t.Cleanup(f.Close)
		return f
	}
	publish := func(n *Node, text string) {
		must(n.native.PublishSubject(ctx, "a", native.Message{Data: []byte(text)}))
	}
	expect := func(f *native.Follower, text string) {
		t.Helper()
		line, err := f.Next(ctx)
		if err != nil || line.Event == nil || string(line.Event.Data) != text {
			t.Fatalf("got %+v (%+v), error %v; want the event %q", line, line.Event, err, text)
		}
	}

	former, next := start("former"), start("next")
	moving := start("moving", former.port.Advertised())
	atFormer, atNext := follow(former), follow(next)
	_, err := former.cluster.Remove(ctx, "moving", false, "test")
	must(err)
	publish(moving, "removed")
	expect(atFormer, "removed")

	floetest.Eventually(t, floetest.Patience, func() error { return moving.cluster.Join(ctx, next.port.Advertised(), "test") })
	floetest.Eventually(t, floetest.Patience, func() error { return interestedIn(moving, "next") })
	if interestedIn(moving, "former") == nil {
		t.Error("the former cluster still has a stream")
	}
	publish(moving, "joined")
	expect(atNext, "joined")
	publish(former, "local")
	expect(atFormer, "local")
}

// interestedIn returns an error unless that node wants the events that n accepts for the topic A.
func interestedIn(n *Node, node string) error {
	topic := n.cluster.View().Graph.Topic("A")
	if topic == nil {
		return errors.New("the topic is unknown")
	}
	if _, nodes := n.native.Interest(topic.ID); !slices.Contains(nodes, node) {
		return fmt.Errorf("the interested nodes are %q", nodes)
	}
	return nil
}
