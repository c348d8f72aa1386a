package cluster

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

const (
	// These are the addresses of the subscribers in the fixtures; see spoolHost.
	failedHost = "127.254.0.8"
	endedHost  = "127.254.0.9"

	durableEvents = 100
	failedEvents  = 3
)

// startNode starts a single node of the release.
func (r release) startNode(t *testing.T) *floetest.Node {
	n := floetest.NewNode(t, "n1")
	n.Program = r.program(t)
	n.Start()
	n.WaitReady()
	return n
}

// startUnpacked starts the current binary on the fixture of a single node. It also returns the fixture's directory.
func startUnpacked(t *testing.T, archive string) (*floetest.Node, string) {
	n := floetest.NewNode(t, "n1")
	dir := filepath.Dir(n.Dir)
	unpack(t, archive, dir)
	n.Start()
	n.WaitReady()
	return n, dir
}

// writeFailed kills a node that has set the first events of a backlog aside, and is repeating the next.
func (r release) writeFailed(t *testing.T) {
	n := r.startNode(t)
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable", "--keep", fixtureKeep, "--retry", "2s")
	subscribeForever(t, n, "A", "A:tcp -h "+failedHost+" -p 10001")
	publishNumbered(t, n, 0, durableEvents)
	l, err := net.Listen("tcp", failedHost+":10001")
	noError(t, err)
	var attempts atomic.Int32
	defer ice.ServeOrBreak(l, func(r *proto.Request) error {
		if text, _ := ice.ReadText(r.Encaps); text == spoolPayload(failedEvents) {
			attempts.Add(1)
		}
		return ice.ErrThrow
	}).Close()
	waitUntil(t, "repeats", func() bool { return attempts.Load() >= 3 })
	n.Kill()
	pack(t, r.file("failed.tar.gz"), nil, n)
}

func TestReleaseFailedEventsAreReportedAndReplay(t *testing.T) {
	forEachFixture(t, "failed.tar.gz", func(t *testing.T, archive string) {
		received := serveSubscribersAt(t, failedHost, nil)
		n, dir := startUnpacked(t, archive)
		files, err := filepath.Glob(filepath.Join(n.Dir, "spool", "failed", "*"))
		if err != nil || len(files) != 1 {
			t.Fatalf("files of failed events: %q, %v", files, err)
		}
		n.WaitStatus("reporting the file", func(s api.Status) bool {
			return strings.Contains(strings.Join(s.Problems, "\n"), filepath.Base(files[0]))
		})
		moved := filepath.Join(dir, "failed.jsonl")
		noError(t, os.Rename(files[0], moved))
		subscribeForever(t, n, "A", "other:tcp -h "+failedHost+" -p 10001")
		n.Must("pub", "--replay", moved, "--speed", "max")
		var want []int
		for i := range durableEvents {
			want = append(want, (i+failedEvents)%durableEvents)
		}
		waitUntil(t, "all events", func() bool { return len(received("A")) >= len(want) })
		if got := received("A"); !slices.Equal(got, want) {
			t.Errorf("the subscriber got %v, want %v", got, want)
		}

		publishNumbered(t, n, durableEvents, durableEvents+1)
		awaitNumber(t, received, "other", durableEvents)
		want = []int{durableEvents}
		if strings.HasPrefix(filepath.Base(archive), "v0.6.0") { // its failed events do not name their receiver
			want = []int{0, 1, 2, durableEvents}
		}
		if got := received("other"); !slices.Equal(got, want) {
			t.Errorf("another subscriber got %v, want %v", got, want)
		}
	})
}

// writeEndedPolicy kills a node that holds the backlog of a removed policy. Only that policy keeps the absent subscriber.
func (r release) writeEndedPolicy(t *testing.T) {
	n := r.startNode(t)
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable", "--keep", fixtureKeep)
	harness.SubscribeProxy(t, n, "A", "A:tcp -h "+endedHost+" -p 10002", map[string]string{"reliability": "ordered"})
	publishNumbered(t, n, 0, durableEvents)
	n.Must("policy", "remove", "A", "--yes")
	n.Kill()
	pack(t, r.file("ended.tar.gz"), nil, n)
}

// The subscriber returns on another port. It can take over its subscription only because of the ended policy.
func TestReleaseEndedPolicyKeepsItsBacklog(t *testing.T) {
	forEachFixture(t, "ended.tar.gz", func(t *testing.T, archive string) {
		received := serveSubscribersAt(t, endedHost, nil)
		n, _ := startUnpacked(t, archive)
		if state := stateText(t, n); strings.Contains(state, "\npolicy ") {
			t.Errorf("the policy is back:\n%s", state)
		}
		harness.SubscribeProxy(t, n, "A", "A:tcp -h "+endedHost+" -p 10001", map[string]string{"reliability": "ordered"})
		wantNumbered(t, received, "A", durableEvents)
	})
}
