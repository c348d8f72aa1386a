package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

func withKey(b byte) func(*cluster.Config) {
	return func(cfg *cluster.Config) { cfg.GossipKey = bytes.Repeat([]byte{b}, 32) }
}

// waitGossipSees waits until gossip on each of the nodes reports the given number of live nodes.
func waitGossipSees(c *clustertest.Cluster, want int, nodes ...*clustertest.Node) {
	c.T.Helper()
	for range 600 {
		all := true
		for _, n := range nodes {
			all = all && n.Figures().Alive == want
		}
		if all {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	for _, n := range nodes {
		c.T.Errorf("live nodes in the gossip of %s = %d, want %d", n.Name, n.Figures().Alive, want)
	}
	c.T.FailNow()
}

// The key is rotated under load, and no node seems dead meanwhile. The new key survives restarts, and the old one is
// refused.
func TestGossipKeyRotationKeepsAllNodesAlive(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, withKey('a'))
		waitGossipSees(c, 3, c.Nodes...)
		done, lost := make(chan struct{}), make(chan string, 1)
		go func() { // reports any node that seems dead
			defer close(lost)
			for {
				select {
				case <-done:
					return
				case <-time.After(100 * time.Millisecond):
				}
				for _, n := range c.Nodes {
					for _, other := range c.Nodes {
						if !n.Alive(other.Name) || n.Figures().Alive != 3 {
							select {
							case lost <- n.Name + " lost " + other.Name:
							default:
							}
						}
					}
				}
			}
		}()
		oldID, newID := cluster.KeyID(bytes.Repeat([]byte{'a'}, 32)), cluster.KeyID(bytes.Repeat([]byte{'b'}, 32))
		n1 := c.Nodes[0]
		for i, step := range []func() error{
			func() error { return n1.AddKey(t.Context(), bytes.Repeat([]byte{'b'}, 32)) },
			func() error { return n1.AddKey(t.Context(), bytes.Repeat([]byte{'b'}, 32)) },
			func() error { return c.Nodes[1].UseKey(t.Context(), newID) },
			func() error { return c.Nodes[2].RemoveKey(t.Context(), oldID) },
		} {
			if err := step(); err != nil {
				t.Fatalf("step %d: %v", i, err)
			}
			for j := range 20 {
				mustPropose(t, n1, create(strings.Repeat("x", i+1)+string(rune('a'+j))))
				time.Sleep(time.Second)
			}
		}
		close(done)
		if text, bad := <-lost; bad {
			t.Error(text)
		}
		all, silent := n1.Keys(t.Context())
		if len(all) != 1 || all[0].ID != newID || len(all[0].Nodes) != 3 || len(all[0].Senders) != 3 || len(silent) != 0 {
			t.Errorf("unexpected result of Keys: %+v, unresponsive nodes %v", all, silent)
		}
		c.Nodes[2].Kill()
		c.Nodes[2].Start() // with the first key still in its configuration
		c.WaitReady()
		waitGossipSees(c, 3, c.Nodes...)
		info, err := os.Stat(filepath.Join(c.Nodes[2].Config.DataDir, "gossip-keys.json"))
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%v, %v", info, err)
		}
		late := c.Add(withKey('a'))
		wantCode(t, "with the old key", late.Err(), cluster.CodeKeys)
		late.Config.GossipKey = bytes.Repeat([]byte{'b'}, 32)
		late.Start()
		c.WaitReady()
		waitGossipSees(c, 4, c.Nodes...)
	})
}

// A node can join during a rotation with either key.
func TestJoinDuringKeyRotationAcceptsEitherKey(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2, withKey('a'))
		must(t, c.Nodes[0].AddKey(t.Context(), bytes.Repeat([]byte{'b'}, 32)))
		c.Add(withKey('a'))
		c.Add(withKey('b'))
		c.WaitReady()
		c.WaitVoters(4)
	})
}

// A node with no gossip key, or a wrong one, is refused with the reason and changes nothing. The leader logs it.
func TestJoinWithoutASharedGossipKeyIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		log := &logText{}
		c := clustertest.New(t, 3, withKey('a'), func(cfg *cluster.Config) { cfg.Log = hclog.New(&hclog.LoggerOptions{Output: log}) })
		index := mustPropose(t, c.Nodes[0], create("a")).Index
		waitStored(c, index)
		before, digest := c.Nodes[0].View().Servers, c.Nodes[0].View().Digest()
		for what, change := range map[string]func(*cluster.Config){
			"has no gossip key":       func(*cluster.Config) {},
			"none of the gossip keys": withKey('b'),
		} {
			n := c.Plan(change)
			n.Start()
			err := n.Err()
			wantCode(t, what, err, cluster.CodeKeys)
			for _, text := range []string{what, n.Name, n.Config.DataDir, "start it with --gossip-key-file"} {
				if err != nil && !strings.Contains(err.Error(), text) {
					t.Errorf("error %q does not contain %q", err, text)
				}
			}
			if err := log.holds("node=" + n.Name + " address=" + n.Address); err != nil {
				t.Error(err)
			}
		}
		view := c.Nodes[0].View()
		if !slices.Equal(view.Servers, before) || view.Digest() != digest || len(view.Members) != 3 {
			t.Errorf("the refused join changed the membership: %v, %v", view.Servers, view.Members)
		}
		c.Add(withKey('a'))
		c.WaitReady()
		waitGossipSees(c, 4, c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[5])

		clear := clustertest.New(t, 1)
		n := clear.Add(withKey('a'))
		err := n.Err()
		wantCode(t, "a key for an unencrypted cluster", err, cluster.CodeKeys)
		if err != nil && !strings.Contains(err.Error(), "start it without --gossip-key-file") {
			t.Error(err)
		}
	})
}

// A member that restarts with another key, or none, stays a member, because Raft still works. Both sides report the
// mismatch as a problem and in rate-limited log lines until it is fixed.
func TestMemberWithAWrongGossipKeyIsReported(t *testing.T) {
	needs.Time(t)
	for name, change := range map[string]func(*cluster.Config){"another": withKey('b'), "none": func(cfg *cluster.Config) { cfg.GossipKey = nil }} {
		bubble(t, func(t *testing.T) {
			logs := map[string]*logText{}
			c := clustertest.New(t, 3, withKey('a'), func(cfg *cluster.Config) {
				logs[cfg.ID] = &logText{}
				cfg.Log = hclog.New(&hclog.LoggerOptions{Output: logs[cfg.ID]})
			})
			waitGossipSees(c, 3, c.Nodes...)
			odd, other := c.Nodes[2], c.Nodes[0]
			right := odd.Config
			odd.Stop()
			change(&odd.Config)
			odd.Start()
			c.WaitReady()
			host, _, _ := net.SplitHostPort(odd.Address)
			waitProblem(c, other, "gossip from "+host+" cannot be decrypted")
			waitProblem(c, odd, "cannot be decrypted: it uses a key that this node does not have")
			mustPropose(t, odd, create("a"))
			begun := logs[other.Name].count("cannot decrypt gossip")
			time.Sleep(time.Minute)
			if err := logs[other.Name].holds("cannot decrypt gossip: it uses", "peer="+host); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			if got := logs[other.Name].count("cannot decrypt gossip") - begun; got < 1 || got > 7 {
				t.Errorf("%s: the mismatch was logged %d times in a minute, want a rate-limited number", name, got)
			}
			if got := other.View().Voters(); got != 3 {
				t.Errorf("%s: %d voters", name, got)
			}
			odd.Stop()
			odd.Config = right
			odd.Start()
			c.WaitReady()
			c.Wait("no problem", func() error {
				for _, n := range c.Nodes {
					if p := n.Problems(); len(p) > 0 {
						return fmt.Errorf("%s: %v", n.Name, p)
					}
				}
				return nil
			})
			waitGossipSees(c, 3, c.Nodes...)
		})
	}
}

func TestInvalidGossipKeyChangesAreRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2, withKey('a'))
		n := c.Nodes[0]
		first := cluster.KeyID(bytes.Repeat([]byte{'a'}, 32))
		wantCode(t, "short", n.AddKey(t.Context(), []byte("short")), "invalid")
		wantCode(t, "use unknown", n.UseKey(t.Context(), "0000"), cluster.CodeKeys)
		wantCode(t, "remove unknown", n.RemoveKey(t.Context(), "0000"), cluster.CodeKeys)
		wantCode(t, "remove the one in use", n.RemoveKey(t.Context(), first), cluster.CodeKeys)
		for i := range byte(7) {
			must(t, n.AddKey(t.Context(), bytes.Repeat([]byte{'b' + i}, 16)))
		}
		wantCode(t, "one more", n.AddKey(t.Context(), bytes.Repeat([]byte{'z'}, 16)), cluster.CodeKeys)
		c.Nodes[1].Kill()
		err := n.UseKey(t.Context(), first)
		if !errors.Is(err, &cluster.Refused{Code: cluster.CodeKeys}) || !strings.Contains(err.Error(), "n2 does not answer") {
			t.Errorf("got %v", err)
		}
		plain := clustertest.New(t, 1)
		wantCode(t, "in the clear", plain.Nodes[0].AddKey(t.Context(), bytes.Repeat([]byte{'a'}, 16)), cluster.CodeKeys)
	})
}
