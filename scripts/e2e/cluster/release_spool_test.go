package cluster

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

const (
	// spoolHost is the address of the subscribers and of the linked cluster. It is stored in the fixtures, so it is
	// fixed, and outside the range of floetest.NewIP.
	spoolHost = "127.254.0.3"
	// spoolEvents is the length of each saved backlog. With the memory budget of writeSpool, most of the events are
	// spooled while the node runs and the rest when it stops.
	spoolEvents = 1500
)

func (r release) spool() string { return filepath.Join(releaseDir, r.name+".spool.tar.gz") }

func spoolPayload(i int) string { return fmt.Sprint(i, strings.Repeat(".", 1000)) }

// spoolNodes returns two single-node clusters that are not started yet. Topic A of west links to topic B of east.
func spoolNodes(t *testing.T) (west, east *floetest.Node) {
	west, east = floetest.NewNode(t, "west", "--queue-memory", "1MiB"), floetest.NewNode(t, "east")
	east.IP = spoolHost
	return west, east
}

// writeSpool creates the spool fixture. It builds up two backlogs, for an unreachable subscriber and for a link to a
// stopped cluster. It then stops the node cleanly, which saves them to disk.
func (r release) writeSpool(t *testing.T) {
	west, east := spoolNodes(t)
	for n, topic := range map[*floetest.Node]string{west: "A", east: "B"} {
		n.Program = floetest.BuildRelease(t, r.commit)
		n.Start()
		n.WaitReady()
		n.Must("create", topic)
		subscribeForever(t, n, topic, topic+":tcp -h "+spoolHost+" -p 10001")
	}
	west.Must("clusters", "add", "east", east.Peer())
	west.Must("link", "A", "east/B")
	east.Stop()
	publishNumbered(t, west, 0, spoolEvents)
	west.Stop()
	pack(t, r.spool(), fmt.Sprintf("%d events for subscriber A, and for the link to east/B\n", spoolEvents), west, east)
}

// publishNumbered publishes the events with numbers in the range [from, to) on topic A.
func publishNumbered(t *testing.T, n *floetest.Node, from, to int) {
	t.Helper()
	conn := harness.DialIce(t, n)
	defer conn.Close()
	topic, err := conn.TopicProxy("A", floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	publisher, err := conn.Publisher(topic.Identity, floetest.Patience)
	for i := from; i < to && err == nil; i++ {
		_, err = conn.Call(ice.Request{
			Identity: publisher.Identity, Operation: "event", Context: map[string]string{"n": fmt.Sprint(i)}, Encaps: ice.Text(spoolPayload(i)),
		}, floetest.Patience)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Backlogs that a release saved are delivered once and in order, before an event that is published after the upgrade.
func TestReleaseSpoolIsDelivered(t *testing.T) {
	t.Parallel()
	for _, r := range releases(t)[2:] { // earlier releases have no spool
		t.Run(r.name, func(t *testing.T) {
			received := serveSubscribers(t)
			dir := t.TempDir()
			unpack(t, r.spool(), dir)
			west, east := spoolNodes(t)
			for _, n := range []*floetest.Node{east, west} {
				n.Dir = filepath.Join(dir, n.ID)
				n.Start()
				n.WaitReady()
			}
			publishNumbered(t, west, spoolEvents, spoolEvents+1)
			var want []string
			for i := range spoolEvents + 1 {
				want = append(want, fmt.Sprintf("event %d %s", i, spoolPayload(i)))
			}
			for _, subscriber := range []string{"A", "B"} {
				floetest.Eventually(t, floetest.Patience, func() error {
					if got := received(subscriber); !slices.Contains(got, want[spoolEvents]) {
						return fmt.Errorf("subscriber %s has %d events and not the last one", subscriber, len(got))
					}
					return nil
				})
				if got := received(subscriber); !slices.Equal(got, want) {
					t.Errorf("subscriber %s got %d events, want %d, unchanged and in order", subscriber, len(got), len(want))
				}
			}
		})
	}
}

// serveSubscribers serves the subscribers of the fixtures, and returns a function that lists the events of one.
func serveSubscribers(t *testing.T) func(name string) []string {
	var l net.Listener
	floetest.Eventually(t, floetest.Patience, func() (err error) { // another run of this test may hold the address
		l, err = net.Listen("tcp", spoolHost+":10001")
		return err
	})
	var mu sync.Mutex
	events := map[string][]string{}
	server := ice.Serve(l, func(r *proto.Request) {
		text, err := ice.ReadText(r.Encaps)
		if err != nil {
			text = err.Error()
		}
		mu.Lock()
		defer mu.Unlock()
		n, _ := r.Context.Lookup("n")
		events[r.Identity.Name] = append(events[r.Identity.Name], fmt.Sprintf("%s %s %s", r.Operation, n, text))
	})
	t.Cleanup(server.Close)
	return func(name string) []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(events[name])
	}
}
