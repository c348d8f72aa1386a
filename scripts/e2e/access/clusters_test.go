package access

import (
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/poll"
)

func TestClusterHasOnePrincipalWhateverItIsRegisteredAs(t *testing.T) {
	t.Parallel()
	dirs := map[string]string{}
	for _, name := range []string{"east", "west"} {
		dirs[name] = floetest.Certs(t, name, []string{"node", "--id", "n1"})
	}
	start := func(name, other string) *site {
		flags := append(floetest.WithCerts(dirs[name], "n1"), "--insecure=http", "--clusters-ca", filepath.Join(dirs[other], "ca.crt"))
		s := &site{Node: floetest.StartNode(t, "n1", flags...), t: t}
		s.admin("create", "b.x")
		return s
	}
	east, west := start("east", "west"), start("west", "east")
	east.admin("clusters", "add", "branch", west.Peer())
	west.admin("clusters", "add", "east", east.Peer())
	wantPart(t, "a grant for the local name", east.as(east.root, "access", "grant", "cluster:branch").Stderr, "is the principal cluster:west")
	wantPart(t, "check", east.admin("access", "check", "cluster:branch", "publish", "b.x"), "allowed: no grant limits cluster:west")

	west.admin("link", "b.x", "east/b.x")
	west.admin("pub", "b.x", "hello")
	poll.Until(t, "the link is a client", func() bool { return strings.Contains(east.admin("clients", "--json"), "cluster:west") })
	wantText(t, "standard error", east.as(east.root, "access", "grant", "cluster:west").Stderr, "+ access grant cluster:west\n")
	east.refused(east.root, "cluster:west lacks publish", "access", "check", "cluster:branch", "publish", "b.x")
	wantPart(t, "trace", east.admin("trace", "topic", "b.x"), "branch/b.x -> b.x: waits at the sender, cluster:west lacks publish")
	wantPart(t, "links", east.as(east.root, "links", "--incoming").Stderr, "branch is the principal cluster:west")
}
