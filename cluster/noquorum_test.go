package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

// Requests run out of time at every moment of an election. None may blame the new leader
// for what the old one did, or for not being ready yet.
func TestRefusalsAroundAnElection(t *testing.T) {
	needs.Time(t)
	for name, lose := range map[string]func(*clustertest.Cluster, *clustertest.Node){
		"killed":   func(_ *clustertest.Cluster, n *clustertest.Node) { n.Kill() },
		"isolated": func(c *clustertest.Cluster, n *clustertest.Node) { c.Network.Isolate(n.Name, c.Names()...) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c, disks := faultyCluster(t, 3)
				old := c.Leader()
				var asking sync.WaitGroup
				asking.Go(func() { lose(c, old) }) // Kill returns only after the election
				for _, d := range disks {
					d.slow.Store(int64(20 * time.Millisecond)) // the new leader needs a while to settle
				}
				var mu sync.Mutex
				refusals := map[string]bool{}
				ask := func(request func(context.Context) error) {
					asking.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
						defer cancel()
						var q *cluster.NoQuorum
						if errors.As(request(ctx), &q) {
							mu.Lock()
							defer mu.Unlock()
							refusals[q.Error()] = true
						}
					})
				}
				for i := range 150 {
					for _, n := range without(c.Nodes, old) {
						ask(func(ctx context.Context) error { _, err := n.Read(ctx); return err })
						ask(func(ctx context.Context) error {
							_, err := n.Propose(ctx, create(fmt.Sprint(n.Name, "-", i)), "test")
							return err
						})
					}
					time.Sleep(10 * time.Millisecond)
				}
				asking.Wait()
				if len(refusals) == 0 {
					t.Error("nothing was refused")
				}
				for text := range refusals {
					blamesNew := strings.Contains(text, "can't be asked") && !strings.Contains(text, "leader "+old.Name+" can't be asked")
					if !strings.HasPrefix(text, "no quorum: 2 of 3 voters reachable") || !strings.Contains(text, "try again") ||
						blamesNew && (strings.Contains(text, old.Address) || strings.Contains(text, "not the leader")) {
						t.Errorf("refused with %q", text)
					}
				}
			})
		})
	}
}
