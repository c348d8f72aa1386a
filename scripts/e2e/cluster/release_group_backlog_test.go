package cluster

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

// groupEvents exceeds the window of a group, so that some events of the fixture were never sent.
const groupEvents = 400

// newWorkerNode returns a node whose workers may hold their events for the whole test.
func newWorkerNode(t *testing.T) *floetest.Node {
	return floetest.NewNode(t, "n1", "--nats", ":4222", "--send-timeout", "10m")
}

// joinBilling connects a worker of the group billing on topic A.
func joinBilling(t *testing.T, n *floetest.Node) (*nats.Conn, *nats.Subscription) {
	t.Helper()
	conn, err := nats.Connect(n.IP+":4222", nats.NoReconnect(), nats.Timeout(floetest.Patience))
	noError(t, err)
	t.Cleanup(conn.Close)
	worker, err := conn.QueueSubscribeSync("A", "billing")
	noError(t, err)
	return conn, worker
}

// nextNumbered returns the worker's next event and its number.
func nextNumbered(t *testing.T, worker *nats.Subscription) (*nats.Msg, int) {
	t.Helper()
	m, err := worker.NextMsg(floetest.Patience)
	noError(t, err)
	number, err := strconv.Atoi(string(m.Data))
	noError(t, err)
	return m, number
}

// awaitGroupBacklog waits until the only group has that many events left.
func awaitGroupBacklog(t *testing.T, n *floetest.Node, want int) {
	t.Helper()
	c := n.Client(floetest.Patience)
	floetest.Eventually(t, floetest.Patience, func() error {
		all, err := c.Groups(t.Context())
		if err != nil || len(all.Groups) != 1 || int(all.Groups[0].Backlog) != want {
			return fmt.Errorf("want a backlog of %d: %+v, %v", want, all, err)
		}
		return nil
	})
}

// writeGroup kills a node whose worker has set the first events aside, has acknowledged the other even ones below
// durableEvents, and holds a full window. The fixture also has a backup, and the ids of the events that the worker got.
func (r release) writeGroup(t *testing.T) {
	n := newWorkerNode(t)
	n.Program = r.program(t)
	n.Start()
	n.WaitReady()
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable", "--keep", fixtureKeep, "--retry", "1m")
	n.Must("group", "add", "A", "billing", "--yes")
	conn, worker := joinBilling(t, n)
	for i := range groupEvents {
		noError(t, conn.Publish("A", []byte(strconv.Itoa(i))))
	}
	noError(t, conn.Flush())
	left := groupEvents
	var ids strings.Builder
	for range durableEvents {
		m, number := nextNumbered(t, worker)
		fmt.Fprintf(&ids, "%d %s\n", number, m.Header.Get("floe.id"))
		switch {
		case number < failedEvents:
			noError(t, m.Term())
			left--
		case number%2 == 0:
			noError(t, m.Ack())
			left--
		}
	}
	awaitGroupBacklog(t, n, left)
	backup := filepath.Join(t.TempDir(), "backup")
	noError(t, exec.Command(n.Program, "backup", "--addr", n.HTTP(), backup).Run())
	time.Sleep(2 * time.Second) // nothing shows when the acknowledgements have reached the disk
	n.Kill()
	pack(t, r.file("group.tar.gz"), map[string]string{"ids.txt": ids.String(), "backup": harness.ReadFile(t, backup)}, n)
}

// A worker gets each event that was neither acknowledged nor set aside, and after a replay the failed ones. All keep their ids.
func TestReleaseGroupKeepsItsBacklogAndFailedEvents(t *testing.T) {
	forEachFixture(t, "group.tar.gz", func(t *testing.T, archive string) {
		n := newWorkerNode(t)
		dir := filepath.Dir(n.Dir)
		unpack(t, archive, dir)
		ids := strings.Split(harness.ReadFile(t, filepath.Join(dir, "ids.txt")), "\n")
		n.Start()
		n.WaitReady()
		_, worker := joinBilling(t, n)
		finish := func(want []int) {
			t.Helper()
			var got []int
			for range want {
				m, number := nextNumbered(t, worker)
				id := m.Header.Get("floe.id")
				if number < durableEvents && !slices.Contains(ids, fmt.Sprint(number, " ", id)) {
					t.Errorf("event %d has the new id %q", number, id)
				}
				got = append(got, number)
				noError(t, m.Ack())
			}
			slices.Sort(got)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Fatalf("events (-want +got):\n%s", diff)
			}
			awaitGroupBacklog(t, n, 0)
		}

		var open []int
		for number := failedEvents; number < groupEvents; number++ {
			if number%2 == 1 || number >= durableEvents {
				open = append(open, number)
			}
		}
		finish(open)
		n.Must("failed", "replay", "A", "group/billing")
		finish([]int{0, 1, 2})

		restored := floetest.StartNode(t, "restored")
		restored.Must("restore", filepath.Join(dir, "backup"), "--yes")
		if list := restored.Must("group", "list"); !strings.Contains(list, "billing") {
			t.Errorf("the backup has lost the group:\n%s", list)
		}
	})
}
