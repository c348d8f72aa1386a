package server

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/wire"
)

// startMember runs a node with a NATS listener, and waits until it is ready.
func startMember(t *testing.T, c ClusterConfig) *Node {
	c.Timing = "lan"
	n, err := New(Config{
		DataDir: t.TempDir(), Bind: "127.0.0.1", Listen: map[string]string{"peer": ":0", "http": ":0", "nats": ":0"},
		ClusterConfig: c, StopTimeout: time.Second, LogOutput: io.Discard,
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _, _ = n.Run(t.Context()) })
	floetest.Eventually(t, floetest.Patience, func() error {
		resp, err := http.Get("http://" + n.Info().HTTP + "/readyz")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("node %s: %s", c.ID, resp.Status)
		}
		return nil
	})
	return n
}

func TestIdleNonVoterKeepsFewConnections(t *testing.T) {
	const count = 12
	const limit = 6 // for Raft, calls and gossip
	voter := startMember(t, ClusterConfig{ID: "voter"})
	join := voter.Info().Listeners["peer"]
	var nonVoters []*Node
	for i := range count {
		nonVoters = append(nonVoters, startMember(t, ClusterConfig{ID: fmt.Sprint("n", i), NonVoter: true, Join: []string{join}}))
	}
	floetest.Eventually(t, wire.DefaultIdleTimeout/3, func() error {
		for _, n := range nonVoters {
			open := 0
			for _, peer := range n.byPeer.traffic("peer") {
				open += peer.Open
			}
			if open == 0 || open > limit {
				return fmt.Errorf("node %s has %d incoming connections, want 1 to %d", n.cluster.ID(), open, limit)
			}
		}
		return nil
	})
}
