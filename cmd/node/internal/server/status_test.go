package server

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// Each component tests its own findings. A source that is not installed would report nothing, like a healthy one.
func TestEverySourceOfTheStatusIsInstalled(t *testing.T) {
	var got []string
	for _, source := range runWithSpool(t).status {
		got = append(got, source.subject)
	}
	want := []string{
		"the backlogs and the spool", "the node's certificates", "the reloaded configuration", "the transient service",
		"--nbi-config", "--routes-file", "the RMR receivers",
		"the RIC inventory", "the polls of the RIC's managers", "the calls from the RIC's managers", "the route tables",
		"the distribution of routes", "the closed listeners", "the linked clusters", "the streams between nodes",
		"the broken streams between nodes", "the NATS subscriptions", "the conversions to JSON", "the node's condition", "the data directory",
		"the events from before the start", "the publishers with the role read", "the events of former members", "an earlier --spool-dir",
		"--seed-routes", "--probe", "the RMR relay", "the listeners", "the Ice clients that were refused", "the Ice events without a topic", "the hand-overs",
		"the oneway subscribers", "the backlogs of links", "the Ice settings", "the clients' credentials",
		"the directories that were set aside",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// BenchmarkFindings reads the codes of a node with 10,000 topics and 1,000 absent durable subscribers. Every scrape
// does that, so it should take at most 20 ms.
func BenchmarkFindings(b *testing.B) {
	const topicCount, absent = 10_000, 1_000
	n := runWithSpool(b)
	propose := func(op fsm.Op) {
		if _, err := n.cluster.Propose(b.Context(), op, "benchmark"); err != nil {
			b.Fatal(err)
		}
	}
	var creations []fsm.Op
	for i := range topicCount {
		creations = append(creations, fsm.CreateTopic{Name: fmt.Sprint("t", i)})
	}
	for ops := range slices.Chunk(creations, 1000) {
		propose(fsm.Batch{Ops: ops})
	}
	propose(fsm.SetPolicy{Policy: fsm.Policy{Pattern: ">", Durable: true}})
	proxy, err := proto.ParseProxy("s:tcp -p 10000 -h " + floetest.NewIP(b))
	if err != nil {
		b.Fatal(err)
	}
	subscription := topics.Subscription{Identity: topics.Identity{Name: "s"}, Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)}
	for i := range topicCount {
		topic := fmt.Sprint("t", i)
		if i < absent {
			propose(fsm.Subscribe{Topic: topic, Subscription: subscription})
		}
		err := eventsAPI{n}.Publish(b.Context(), api.Publish{Topic: topic})
		if err != nil {
			b.Fatal(err)
		}
	}
	floetest.Eventually(b, floetest.Patience, func() error {
		warnings := n.findings().Warnings()
		if !slices.Contains(warnings, fmt.Sprint(absent-10, " more durable subscribers or queue groups do not take their events")) {
			return fmt.Errorf("warnings: %q", warnings)
		}
		return nil
	})
	for b.Loop() {
		n.findings()
	}
}

// runWithSpool runs a cluster of one node until the test or benchmark ends.
func runWithSpool(b testing.TB) *Node {
	n, err := New(Config{
		DataDir: b.TempDir(), Bind: "127.0.0.1", Listen: map[string]string{"peer": ":0"}, StopTimeout: time.Second, LogOutput: io.Discard,
		ClusterConfig: ClusterConfig{Timing: "lan"}, DeliveryConfig: DeliveryConfig{SpoolBytes: 1 << 30},
	})
	if err != nil {
		b.Fatal(err)
	}
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	running.Go(func() {
		if _, err := n.Run(b.Context()); err != nil {
			b.Error(err)
		}
	})
	floetest.Eventually(b, floetest.Patience, n.ready)
	return n
}
