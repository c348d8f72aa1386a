package cluster_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/topics/access"
)

func addToken(name string, role fsm.Role) fsm.Op {
	return fsm.SetToken{Token: fsm.Token{Name: name, Role: role, Hash: fsm.HashToken(name)}}
}

func grantApp(pattern string) fsm.Op {
	return fsm.SetGrant{Grant: access.Grant{Who: "token:app", Publish: []string{pattern}}}
}

// restoredAfterNarrowing returns three stopped nodes with a backup that predates a narrower grant and a new token. One of
// them had lost its disk.
func restoredAfterNarrowing(t *testing.T, lost int) *clustertest.Cluster {
	c := clustertest.New(t, 3)
	for _, op := range []fsm.Op{addToken("root", fsm.RoleCluster), addToken("app", fsm.RolePublish), grantApp(">")} {
		mustPropose(t, c.Nodes[0], op)
	}
	backup := c.Nodes[0].View()
	for _, op := range []fsm.Op{grantApp("narrow"), addToken("later", fsm.RoleRead), create("later")} {
		mustPropose(t, c.Nodes[0], op)
	}
	waitTopics(c, 1)
	clustertest.Kill(c.Nodes...)
	must(t, os.RemoveAll(c.Nodes[lost].Config.DataDir))
	for _, n := range c.Nodes {
		restoreStopped(t, n, backup)
		n.Config.Join = nil
		n.Config.BootstrapExpect = 0
		n.Config.JoinToken = "spent"
	}
	for range 20 { // repeating a restore makes nothing newer
		restoreStopped(t, c.Nodes[lost], backup)
	}
	return c
}

func startAlone(c *clustertest.Cluster) {
	for _, n := range c.Nodes {
		n.Start()
		c.Wait("a cluster of one", n.Ready)
	}
}

func reportsAlone(n *clustertest.Node) bool {
	return strings.Contains(fmt.Sprint(n.Problems()), "is alone")
}

func TestRestoredClusterHasTheNewestAccessWhicheverDiskWasLost(t *testing.T) {
	for name, start := range map[string]func(*testing.T, *clustertest.Cluster){
		"bootstrap-expect": func(t *testing.T, c *clustertest.Cluster) {
			for _, n := range c.Nodes {
				n.Config.Join = []string{c.Nodes[0].Address, c.Nodes[1].Address, c.Nodes[2].Address}
				n.Config.BootstrapExpect = 3
				n.Start()
			}
			c.WaitReady()
			if c.Nodes[0].View().Access.Narrowed != 0 {
				t.Error("the cluster started with the wide grant")
			}
		},
		"join list": func(t *testing.T, c *clustertest.Cluster) {
			c.Nodes[0].Start()
			for _, n := range c.Nodes[1:] {
				n.Config.Join = []string{c.Nodes[0].Address}
				n.Start()
			}
		},
		"floe join": func(t *testing.T, c *clustertest.Cluster) {
			startAlone(c)
			for _, n := range c.Nodes[1:] {
				if !reportsAlone(n) {
					t.Errorf("%s has the problems %q", n.Name, n.Problems())
				}
				must(t, n.Join(t.Context(), c.Nodes[0].Address, ""))
			}
		},
	} {
		for _, lost := range []int{0, 2} {
			t.Run(fmt.Sprint(name, " ", lost), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					c := restoredAfterNarrowing(t, lost)
					start(t, c)
					c.WaitReady()
					c.WaitVoters(3)
					for _, n := range c.Nodes {
						v := n.View()
						if grant := v.Grants.Grants()[0]; len(v.Tokens) != 3 || !slices.Equal(grant.Publish, []string{"narrow"}) || reportsAlone(n) {
							t.Errorf("%s has %d tokens, the grant %v and the problems %q", n.Name, len(v.Tokens), grant, n.Problems())
						}
					}
				})
			})
		}
	}
}

func TestRestoredNodeJoinsOnlyIfNothingIsLost(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := restoredAfterNarrowing(t, 0)
		startAlone(c)
		stale, changed, kept := c.Nodes[0], c.Nodes[1], c.Nodes[2]
		refuses := func(n, to *clustertest.Node, want string) {
			t.Helper()
			if err := n.Join(t.Context(), to.Address, ""); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s joins %s: %v, want %q", n.Name, to.Name, err, want)
			}
		}
		stranger := c.Plan()
		stranger.Config.Join = nil
		stranger.Start()
		c.Wait("the stranger", stranger.Ready)
		refuses(stranger, kept, "requires a join token")
		refuses(kept, stranger, "nothing was changed")

		if !reportsProblem(changed, "empty data directory with --join (and --join-token-file") { // without the flag, it would start a cluster without tokens
			t.Errorf("a restored node that is alone reports %q", changed.Problems())
		}
		mustPropose(t, changed, create("new"))
		refuses(changed, kept, "nothing was changed")
		if reportsAlone(changed) {
			t.Error("a node in use still reports that it is alone")
		}

		mustPropose(t, stale, addToken("new", fsm.RoleRead))
		refuses(kept, stale, "does not know this join token")
		mustPropose(t, stale, fsm.SetToken{Token: fsm.Token{Name: "join", Hash: fsm.HashToken("spent"), Ends: time.Now().Add(time.Hour).UnixNano()}})
		refuses(kept, stale, "has kept newer tokens and grants")
	})
}

func TestClusterWithTokensNeedsAJoinTokenAfterItsBootstrap(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		first := c.Nodes[0]
		mustPropose(t, first, addToken("root", fsm.RoleCluster))
		n := c.Plan()
		first.Stop()
		first.Config.Join = []string{n.Address}
		first.Config.BootstrapExpect = 3
		first.Start()
		n.Start()
		time.Sleep(time.Minute)
		if problems := fmt.Sprint(n.Problems()); !strings.Contains(problems, "requires a join token") {
			t.Errorf("the node is %s, with the problems %s", n.Identity().State, problems)
		}
	})
}
