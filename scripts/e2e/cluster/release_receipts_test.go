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

// The fixture with receipts has confirmedEvents events, of which the worker has answered the first answeredEvents.
const (
	confirmedEvents = 30
	answeredEvents  = 20
	fixturePrefetch = 2
)

// isAcknowledged reports whether the fixture's worker has acknowledged an event. Its other answers asked for a repeat.
func isAcknowledged(number int) bool { return number < answeredEvents && number%4 != 0 }

// publishForReceipt publishes a numbered event on topic A.
func publishForReceipt(t *testing.T, conn *nats.Conn, number int) {
	t.Helper()
	receipt, err := conn.Request("A", []byte(strconv.Itoa(number)), floetest.Patience)
	noError(t, err)
	if string(receipt.Data) != `{"stream":"A","seq":0}` {
		t.Fatalf("event %d got the response %q", number, receipt.Data)
	}
}

// writeReceipts kills a node whose group has waiting repeats, a full prefetch and events that were never sent. The fixture
// also has a backup, and the ids of the events that the worker got.
func (r release) writeReceipts(t *testing.T) {
	n := newWorkerNode(t)
	n.Program = r.program(t)
	n.Start()
	n.WaitReady()
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable", "--receipts", "--keep", fixtureKeep, "--retry", "24h", "--yes")
	n.Must("group", "add", "A", "billing", "--prefetch", strconv.Itoa(fixturePrefetch))
	conn, worker := joinBilling(t, n)
	for number := range confirmedEvents {
		publishForReceipt(t, conn, number)
	}
	left := confirmedEvents
	var ids strings.Builder
	for range answeredEvents + fixturePrefetch {
		m, number := nextNumbered(t, worker)
		fmt.Fprintf(&ids, "%d %s\n", number, m.Header.Get("floe.id"))
		switch {
		case isAcknowledged(number):
			noError(t, m.Ack())
			left--
		case number < answeredEvents:
			noError(t, m.NakWithDelay(time.Hour))
		}
	}
	awaitGroupBacklog(t, n, left)
	backup := filepath.Join(t.TempDir(), "backup")
	noError(t, exec.Command(n.Program, "backup", "--addr", n.HTTP(), backup).Run())
	time.Sleep(2 * time.Second) // nothing shows when the acknowledgements have reached the disk
	n.Kill()
	pack(t, r.file("receipts.tar.gz"), map[string]string{"ids.txt": ids.String(), "backup": harness.ReadFile(t, backup)}, n)
}

func TestReleaseKeepsReceiptsPrefetchAndWaitingRepeats(t *testing.T) {
	forEachFixture(t, "receipts.tar.gz", func(t *testing.T, archive string) {
		n := newWorkerNode(t)
		dir := filepath.Dir(n.Dir)
		unpack(t, archive, dir)
		ids := strings.Split(harness.ReadFile(t, filepath.Join(dir, "ids.txt")), "\n")
		n.Start()
		n.WaitReady()
		conn, worker := joinBilling(t, n)
		publishForReceipt(t, conn, confirmedEvents)

		var want, got []int
		for number := range confirmedEvents + 1 {
			if !isAcknowledged(number) {
				want = append(want, number)
			}
		}
		for range want {
			m, number := nextNumbered(t, worker)
			got = append(got, number)
			id := m.Header.Get("floe.id")
			if number < answeredEvents+fixturePrefetch && !slices.Contains(ids, fmt.Sprint(number, " ", id)) {
				t.Errorf("event %d has the new id %q", number, id)
			}
			noError(t, conn.FlushTimeout(floetest.Patience))
			buffered, _, err := worker.Pending()
			noError(t, err)
			if buffered >= fixturePrefetch {
				t.Errorf("the worker holds %d events besides event %d", buffered, number)
			}
			noError(t, m.Ack())
		}
		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("events (-want +got):\n%s", diff)
		}
		awaitGroupBacklog(t, n, 0)

		restored := newWorkerNode(t)
		restored.Start()
		restored.WaitReady()
		restored.Must("restore", filepath.Join(dir, "backup"), "--yes")
		conn, _ = joinBilling(t, restored)
		publishForReceipt(t, conn, 0)
		list := restored.Must("group", "list", "--json")
		if !strings.Contains(list, fmt.Sprint(`"prefetch": `, fixturePrefetch)) {
			t.Errorf("the backup has lost the prefetch:\n%s", list)
		}
	})
}
