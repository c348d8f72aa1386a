package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest"
)

const (
	// movedLinkHost is the address to which the fixture's link was moved. It is fixed, like spoolHost.
	movedLinkHost   = "127.254.0.41"
	movedLinkEvents = 20
)

func movedLinkNodes(t *testing.T) (near, far *floetest.Node) {
	far = floetest.NewNode(t, "far")
	far.IP = movedLinkHost
	return floetest.NewNode(t, "near"), far
}

// writeMovedLink kills a node whose link has got a new address. Half of the undelivered events are older than that address.
func (r release) writeMovedLink(t *testing.T) {
	near, far := movedLinkNodes(t)
	former := floetest.NewNode(t, "former")
	for n, topic := range map[*floetest.Node]string{near: "A", former: "X", far: "X"} {
		n.Program = r.program(t)
		n.Start()
		n.WaitReady()
		n.Must("create", topic)
	}
	near.Must("policy", "set", "A", "--durable", "--keep", fixtureKeep)
	subscribeForever(t, far, "X", "X:tcp -h "+movedLinkHost+" -p 10001")

	near.Must("link", "A", "IceStorm/X", "5", "--at", "tcp -h "+former.IP+" -p 10000")
	former.Stop()
	publishNumbered(t, near, 0, movedLinkEvents/2)

	near.Must("link", "A", "IceStorm/X", "7", "--replace", "--at", "tcp -h "+movedLinkHost+" -p 10000")
	far.Stop()
	publishNumbered(t, near, movedLinkEvents/2, movedLinkEvents)

	near.Kill()
	pack(t, r.file("moved.tar.gz"), nil, near, far)
}

func TestReleaseMovedLinkKeepsItsAddressAndBacklog(t *testing.T) {
	forEachFixture(t, "moved.tar.gz", func(t *testing.T, archive string) {
		received := serveSubscribersAt(t, movedLinkHost, nil)
		dir := t.TempDir()
		unpack(t, archive, dir)
		near, far := movedLinkNodes(t)
		for _, n := range []*floetest.Node{far, near} {
			n.Dir = filepath.Join(dir, n.ID)
			n.Start()
			n.WaitReady()
		}

		if graph := near.Must("graph"); !strings.Contains(graph, `link A IceStorm/X 7 --at "tcp -h `+movedLinkHost+" ") {
			t.Errorf("the graph lacks the moved link:\n%s", graph)
		}

		publishNumbered(t, near, movedLinkEvents, movedLinkEvents+1)
		awaitNumber(t, received, "X", movedLinkEvents)
		var want []int
		for number := range movedLinkEvents + 1 {
			want = append(want, number)
		}
		if diff := cmp.Diff(want, received("X")); diff != "" {
			t.Errorf("events (-want +got):\n%s", diff)
		}
	})
}
