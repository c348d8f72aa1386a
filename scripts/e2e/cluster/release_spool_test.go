package cluster

import (
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

const (
	// spoolHost is the address of the subscribers and of the linked cluster. It is stored in the fixtures, so it is
	// fixed, and outside the range of floetest.NewIP.
	spoolHost = "127.254.0.3"
	// spoolEvents is the number of events that writeSpool publishes. With its memory budget, most of them are spooled
	// while the node runs and the rest when it stops.
	spoolEvents = 4000
	// fixtureKeep is the longest --keep, so that the subscribers of durable fixtures do not expire as the files age.
	fixtureKeep = "87600h"
)

func spoolPayload(i int) string { return fmt.Sprint(i, strings.Repeat(".", 1000)) }

// spoolNodes returns two single-node clusters that are not started yet. Topic A of west links to topic B of east.
func spoolNodes(t *testing.T) (west, east *floetest.Node) {
	west, east = floetest.NewNode(t, "west", "--queue-memory", "1MiB"), floetest.NewNode(t, "east")
	east.IP = spoolHost
	return west, east
}

// writeSpools creates the spool fixtures that the release does not omit.
func (r release) writeSpools(t *testing.T) {
	durable := []string{"--durable", "--keep", fixtureKeep}
	for suffix, write := range map[string]func(t *testing.T, archive string){
		"spool.tar.gz":                func(t *testing.T, archive string) { r.writeSpool(t, archive, (*floetest.Node).Stop) },
		"killed.spool.tar.gz":         func(t *testing.T, archive string) { r.writeSpool(t, archive, (*floetest.Node).Kill) },
		"durable.spool.tar.gz":        func(t *testing.T, archive string) { r.writeSpool(t, archive, (*floetest.Node).Kill, durable...) },
		"window.spool.tar.gz":         func(t *testing.T, archive string) { r.writeWindow(t, archive) },
		"durable.window.spool.tar.gz": func(t *testing.T, archive string) { r.writeWindow(t, archive, durable...) },
	} {
		if !r.omits(suffix) {
			t.Run(suffix, func(t *testing.T) { write(t, r.file(suffix)) })
		}
	}
}

// writeSpool creates a spool fixture with three backlogs: west's for subscriber A and for the link, and east's for
// subscriber B. Each node ends while its subscriber is receiving. If there are policy flags, they apply to both topics.
func (r release) writeSpool(t *testing.T, archive string, end func(*floetest.Node), policy ...string) {
	west, east := r.startLinked(t, policy)
	east.Stop()
	publishNumbered(t, west, 0, spoolEvents-500)
	east.Start()
	t.Run("interrupt", func(t *testing.T) {
		received := serveSubscribers(t, 20*time.Millisecond)
		awaitMore := func(subscriber string) { // this takes several times --spool-sync
			awaitNumber(t, received, subscriber, len(received(subscriber))+333)
		}
		awaitMore("B")
		end(east)
		publishNumbered(t, west, spoolEvents-500, spoolEvents)
		awaitMore("A")
		end(west)
	})
	packSpool(t, archive, west, east)
}

// startLinked starts the spoolNodes with their topics, their absent subscribers and the link.
func (r release) startLinked(t *testing.T, policy []string, eastFlags ...string) (west, east *floetest.Node) {
	west, east = spoolNodes(t)
	east.Flags = eastFlags
	for n, topic := range map[*floetest.Node]string{west: "A", east: "B"} {
		n.Program = r.program(t)
		n.Start()
		n.WaitReady()
		n.Must("create", topic)
		if len(policy) > 0 {
			n.Must(append([]string{"policy", "set", topic}, policy...)...)
		}
		subscribeForever(t, n, topic, topic+":tcp -h "+spoolHost+" -p 10001")
	}
	west.Must("clusters", "add", "east", east.Peer())
	west.Must("link", "A", "east/B")
	return west, east
}

// packSpool saves the stopped spoolNodes, with the list of events that their own program delivers from them.
func packSpool(t *testing.T, archive string, west, east *floetest.Node) {
	pack(t, archive, nil, west, east)
	dir := t.TempDir()
	unpack(t, archive, dir)
	pack(t, archive, map[string]string{"delivered.txt": deliverSpool(t, dir, west.Program)}, west, east)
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
	noError(t, err)
	sendNumbered(t, conn, publisher.Identity, from, to)
}

func sendNumbered(t *testing.T, conn *ice.Conn, publisher proto.Identity, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		_, err := conn.Call(ice.Request{
			Identity: publisher, Operation: "event", Context: map[string]string{"n": fmt.Sprint(i)}, Encaps: ice.Text(spoolPayload(i)),
		}, floetest.Patience)
		noError(t, err)
	}
}

// Backlogs that a release saved are delivered exactly as that release delivers them, before an event that is published
// after the upgrade. Only the window fixtures repeat events, because their receiving node restarts before it has replied.
func TestReleaseSpoolIsDelivered(t *testing.T) {
	forEachFixture(t, "spool.tar.gz", func(t *testing.T, archive string) {
		t.Run("intact", func(t *testing.T) { checkSpool(t, archive) })
		name := filepath.Base(archive)
		hasSpare := !slices.ContainsFunc(releases(t)[:5], func(r release) bool { return strings.HasPrefix(name, r.name) })
		if hasSpare && !strings.Contains(name, "killed") { // after a crash, the spare has only durable backlogs
			t.Run("spare manifest", func(t *testing.T) { checkSpool(t, archive, "west/spool/manifest", "east/spool/manifest") })
		}
	})
}

// checkSpool checks what the current binary delivers from a spool fixture that has lost the given files.
func checkSpool(t *testing.T, archive string, lost ...string) {
	dir := t.TempDir()
	unpack(t, archive, dir)
	for _, file := range lost {
		noError(t, os.Remove(filepath.Join(dir, file)))
	}
	want, err := os.ReadFile(filepath.Join(dir, "delivered.txt"))
	if err != nil { // v0.3.0 had delivered nothing yet
		want = []byte("A: 0-1499 4000-4000\nB: 0-1499 4000-4000\n")
	}
	if got := deliverSpool(t, dir, ""); got != string(want) {
		t.Errorf("the subscribers got\n%swant\n%s", got, want)
	}
}

// deliverSpool runs a program on the fixture in dir and publishes one more event. It returns the numbers of the events
// that each subscriber got, as ranges in the order of arrival, and a checksum of the ids of stored durable events.
func deliverSpool(t *testing.T, dir, program string) string {
	var ids atomic.Uint32
	received := serveSubscribersAt(t, spoolHost, func(number int, r *proto.Request) {
		if id, durable := r.Context.Lookup("floe.id"); durable && number < spoolEvents {
			ids.Add(crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %s", number, id)))
		}
	})
	west, east := spoolNodes(t)
	for _, n := range []*floetest.Node{east, west} {
		n.Dir, n.Program = filepath.Join(dir, n.ID), program
		n.Start()
		n.WaitReady()
	}
	publishNumbered(t, west, spoolEvents, spoolEvents+1)
	var text strings.Builder
	for _, subscriber := range []string{"A", "B"} {
		awaitNumber(t, received, subscriber, spoolEvents)
		got := received(subscriber)
		fmt.Fprintf(&text, "%s: %d", subscriber, got[0])
		for i, next := range got[1:] {
			if next != got[i]+1 {
				fmt.Fprintf(&text, "-%d %d", got[i], next)
			}
		}
		fmt.Fprintf(&text, "-%d\n", got[len(got)-1])
	}
	if sum := ids.Load(); sum != 0 {
		fmt.Fprintf(&text, "ids: %08x\n", sum)
	}
	return text.String()
}

// awaitNumber waits until the subscriber has an event, for as long as events keep arriving.
func awaitNumber(t *testing.T, received func(string) []int, subscriber string, number int) {
	t.Helper()
	for got := []int{}; !slices.Contains(got, number); {
		before := len(got)
		floetest.Eventually(t, floetest.Patience, func() error {
			if got = received(subscriber); len(got) == before || len(got) > 2*spoolEvents {
				return fmt.Errorf("subscriber %s has %d events while it waits for number %d", subscriber, len(got), number)
			}
			return nil
		})
	}
}

// serveSubscribers serves the subscribers of the fixtures, which check each event and take the time work for it. It
// returns a function that lists the event numbers of one.
func serveSubscribers(t *testing.T, work time.Duration) func(name string) []int {
	return serveSubscribersAt(t, spoolHost, func(int, *proto.Request) { time.Sleep(work) })
}

// serveSubscribersAt is like serveSubscribers for any host. It calls handle, unless that is nil, for each event.
func serveSubscribersAt(t *testing.T, host string, handle func(number int, r *proto.Request)) func(name string) []int {
	var l net.Listener
	floetest.Eventually(t, floetest.Patience, func() (err error) { // another run of this test may hold the address
		l, err = net.Listen("tcp", host+":10001")
		return err
	})
	var mu sync.Mutex
	events := map[string][]int{}
	server := ice.Serve(l, func(r *proto.Request) {
		if string(r.Operation) == "ice_ping" { // floe checks that a durable subscriber exists
			return
		}
		label, _ := r.Context.Lookup("n")
		number, badLabel := strconv.Atoi(string(label))
		if text, err := ice.ReadText(r.Encaps); err != nil || badLabel != nil || string(r.Operation) != "event" || text != spoolPayload(number) {
			t.Errorf("event %q was changed: %s %.20q, %v", label, r.Operation, text, err)
		}
		if handle != nil {
			handle(number, r)
		}
		mu.Lock()
		defer mu.Unlock()
		events[r.Identity.Name] = append(events[r.Identity.Name], number)
	})
	t.Cleanup(server.Close)
	return func(name string) []int {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(events[name])
	}
}
