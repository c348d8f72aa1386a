package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/finding"
	"floe/scripts/floetest/needs"
)

// The test makes requests time out at every stage of an election. No error may attribute the old leader's failure to
// the new leader, or blame the new leader for not being ready yet.
func TestTimeoutsDuringAnElectionDoNotBlameTheNewLeader(t *testing.T) {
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
					d.slow.Store(int64(20 * time.Millisecond)) // the new leader needs a while to apply its barrier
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
					t.Error("no request failed, so the test checked nothing")
				}
				for text := range refusals {
					blamesNew := strings.Contains(text, "the request to leader") && !strings.Contains(text, "leader "+old.Name+" failed")
					if !strings.HasPrefix(text, "no quorum: 2 of 3 voters reachable") || !strings.Contains(text, "try again") ||
						blamesNew && (strings.Contains(text, old.Address) || strings.Contains(text, "not the leader")) {
						t.Errorf("misleading error: %q", text)
					}
				}
			})
		})
	}
}

// logText is a log buffer that is safe for concurrent use.
type logText struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all.Write(b)
}

// holds returns an error unless the log contains all texts.
func (l *logText) holds(texts ...string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, text := range texts {
		if !strings.Contains(l.all.String(), text) {
			return fmt.Errorf("the log has no %q", text)
		}
	}
	return nil
}

// count returns how often the log contains text.
func (l *logText) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.all.String(), text)
}

// A node that has lost its peers reports, in its problems and its log, which nodes are missing and why, that changes
// are refused, and the remedy. It also logs their return.
func TestNodeWithoutPeersExplainsTheProblem(t *testing.T) {
	bubble(t, func(t *testing.T) {
		log := &logText{}
		c := clustertest.New(t, 3, func(cfg *cluster.Config) {
			if cfg.ID == "n1" {
				cfg.Log = hclog.New(&hclog.LoggerOptions{Output: log})
			}
		})
		one, others := c.Nodes[0], c.Nodes[1:]
		clustertest.Kill(others...)
		missing := fmt.Sprintf("node %s can't be reached at %s: ", others[0].Name, others[0].Address)
		noLeader := []string{
			"no leader: 1 of 3 voters reachable, 2 needed", "start 1 more, or see floe recover",
			"changes are refused until one is elected, but events and messages still flow",
		}
		c.Wait("the explanation", func() error {
			if found := one.Findings(); !found.Has(finding.Node) || found.Has(finding.Membership) {
				return fmt.Errorf("findings %q, want only the code node", found)
			}
			status := one.Status(t.Context())
			if status.Findings.Has("") {
				return fmt.Errorf("findings %q, want a code for each", status.Findings)
			}
			text := strings.Join(status.Problems, "\n")
			for _, want := range append(noLeader, missing) {
				if !strings.Contains(text, want) {
					return errors.New(text)
				}
			}
			return log.holds(append(noLeader, "node can't be reached: node="+others[0].Name, "node can't be reached: node="+others[1].Name)...)
		})
		startAll(others...)
		c.WaitReady()
		if p := one.Problems(); len(p) > 0 {
			t.Errorf("problems after the leader is back = %q, want none", p)
		}
		c.Wait("a line that they are back", func() error {
			return log.holds("node is reachable again: node="+others[0].Name, "node is reachable again: node="+others[1].Name)
		})
	})
}
