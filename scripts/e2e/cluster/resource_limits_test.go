package cluster

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
)

// The leader runs out of file descriptors. Existing clients and the cluster keep working, and the log gives the cause.
// The node recovers without a restart once descriptors are free.
func TestOutOfDescriptors(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	starved := c.WaitLeader()
	rest := c.Followers()
	starved.Must("create", "T")
	client := harness.DialIce(t, starved)
	defer client.Close()
	load := startCreateLoad(t, rest, "load")
	load.wait(t, 10)

	// This is enough for normal operation, but not for the connections below.
	err := linux.LimitOpenFiles(starved.PID(), descriptors(t, starved)+24)
	if err != nil {
		t.Fatal(err)
	}
	var held []net.Conn
	for _, address := range []string{starved.Peer(), starved.Ice(), starved.HTTP()} {
		for range 40 {
			conn, err := net.DialTimeout("tcp", address, floetest.Patience)
			if err != nil {
				t.Fatal(err) // the kernel completes the connection even if floe cannot accept it
			}
			held = append(held, conn)
		}
	}
	starved.WaitLog("too many open files")
	for i := range 3 {
		load.wait(t, 10)
		proxy, err := client.TopicProxy("T", floetest.Patience)
		if err == nil {
			_, err = client.Publisher(proxy.Identity, floetest.Patience)
		}
		if err != nil {
			t.Fatalf("an existing client: %v", err)
		}
		// Force elections, in which the starved node may have to vote. It cannot be expected to win one.
		floetest.Eventually(t, floetest.Patience, func() error {
			if o := rest[0].Floe("transfer", rest[i%2].ID); o.Exit != 0 && !strings.Contains(o.Stderr, "leader already") {
				return fmt.Errorf("%v", o)
			}
			return nil
		})
	}
	for _, conn := range held {
		_ = conn.Close()
	}
	starved.WaitStatus("healthy", func(s api.Status) bool { return s.Leader != "" && len(s.Problems) == 0 })
	_, metrics := floetest.Get(starved.HTTP(), "/metrics")
	for _, want := range []string{"floe_store_failed 0", "floe_ready 1"} {
		if !strings.Contains(metrics, want) {
			t.Errorf("metrics lack %s", want)
		}
	}
	if strings.Contains(metrics, "floe_peer_accept_errors_total 0") {
		t.Error("no error of the peer port was counted")
	}
	starved.Must("create", "after")
	made := load.stop()
	t.Logf("%d creates, the longest gap %v", len(made.acked), made.gap)
	checkHasTopics(t, starved, made.acked)
	c.WaitSame()
}

// The leader, and later a follower, is limited to 5 % of a CPU. The other nodes keep working, and both nodes recover
// once the limit is lifted.
func TestClusterToleratesCPUStarvedNode(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	load := startCreateLoad(t, c.Nodes, "load")
	load.wait(t, 10)
	for _, starved := range []*floetest.Node{c.WaitLeader(), c.Followers()[0]} {
		others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *floetest.Node) bool { return n == starved })
		group := newCgroup(t, "cpu")
		group.limitProcessor(t, 5)
		group.add(t, starved)
		rest := startCreateLoad(t, others, "beside-"+starved.ID+"-")
		rest.wait(t, 50)
		made := rest.stop()
		t.Logf("beside %s: %d creates, the longest gap %v", starved.ID, len(made.acked), made.gap)
		if len(made.unknown) > 10 {
			t.Errorf("%d creates of unknown outcome", len(made.unknown))
		}
		group.limitProcessor(t, 100)
		starved.WaitStatus("healthy", func(s api.Status) bool { return s.Leader != "" && len(s.Problems) == 0 })
		load.wait(t, 10)
		checkHasTopics(t, starved, made.acked)
	}
	checkHasTopics(t, c.Nodes[0], load.stop().acked)
	c.WaitSame()
}

// Under a cgroup memory limit, many subscribers stop reading until their queues overflow. Their events are dropped. The
// node stays within the limit, serves other clients, and releases the memory.
func TestStalledStreamsStayWithinCgroupMemoryLimit(t *testing.T) {
	t.Parallel()
	group := newCgroup(t, "memory")
	const queues = 24 // each holds up to 2 MiB
	b := startNodeWithClient(t, "--queue-bytes", "2MiB")
	limit := b.rss + 64*mb
	group.limitMemory(t, limit)
	group.add(t, b.n)
	var streams []net.Conn
	for range queues {
		conn, err := net.Dial("tcp", b.n.HTTP())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := conn.(*net.TCPConn).SetReadBuffer(4096); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(conn, "GET /v1/events?topic=T HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		streams = append(streams, conn)
	}
	event := `{"topic":"T","data":"` + strings.Repeat("eHh4", 128<<10) + `"}` // 384 KiB in base64
	dropped := regexp.MustCompile(`floe_events_dropped_total\{face="native",reason="queue_full"\} [1-9]`)
	floetest.Eventually(t, floetest.Patience, func() error {
		answer, err := http.Post("http://"+b.n.HTTP()+"/v1/events", "application/json", strings.NewReader(event))
		if err != nil {
			return err
		}
		answer.Body.Close()
		b.publish(t)
		if _, text := floetest.Get(b.n.HTTP(), "/metrics"); !dropped.MatchString(text) {
			return errors.New("nothing was dropped yet")
		}
		return nil
	})
	t.Logf("peak %.1f MB of %.1f MB", float64(b.n.PeakRSS())/mb, float64(limit)/mb)
	for _, conn := range streams {
		_ = conn.Close()
	}
	b.checkHealthy(t, 100*mb)
}
