package ice

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/transport/ice/proto"
)

// subscribeUnreachable spreads subscribers that refuse connections over the topics t0, t1 and so on.
func subscribeUnreachable(t *testing.T, n *floetest.Node, subscribers, topics int) {
	var script strings.Builder
	for i := range topics {
		fmt.Fprintf(&script, "create t%d\n", i)
	}
	n.Must("apply", harness.TempFile(t, script.String()))
	const clients = 20
	var all sync.WaitGroup
	for client := range clients {
		conn := harness.DialIce(t, n)
		all.Go(func() {
			for i := client; i < subscribers; i += clients {
				proxy, _ := proto.ParseProxy(fmt.Sprintf("s%d -o:tcp -h %s -p 1", i, n.IP))
				topic := proto.Identity{Category: "IceStorm", Name: "topic.t" + strconv.Itoa(i%topics)}
				if err := conn.Subscribe(topic, map[string]string{"retryCount": "-1"}, proxy, floetest.Patience); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// publishRoundRobin publishes events over NATS on the topics t0, t1 and so on, and waits until the node has them.
func publishRoundRobin(t *testing.T, n *floetest.Node, events, topics, size int) {
	conn, err := net.Dial("tcp", net.JoinHostPort(n.IP, "4222"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	w, payload := bufio.NewWriterSize(conn, 1<<16), strings.Repeat("x", size)
	w.WriteString("CONNECT {\"verbose\":false}\r\n")
	for i := range events {
		fmt.Fprintf(w, "PUB t%d %d\r\n%s\r\n", i%topics, size, payload)
	}
	w.WriteString("PING\r\n")
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if lines.Text() == "PONG" {
			return
		}
	}
	t.Fatal("the node closed the connection")
}

// Each case saves small backlogs in a clean stop, then overfills the spool and kills the node.
func TestTenThousandStalledSubscribersFillTheSpool(t *testing.T) {
	needs.Soak(t, "long")
	const subscribers, budget = 10_000, 256 << 20 // the default
	for _, c := range []struct{ topics, spool, size int }{{1, 4 << 30, 512 << 10}, {subscribers, 512 << 20, 4 << 10}} {
		t.Run(fmt.Sprint(c.topics, " topics"), func(t *testing.T) {
			dir, err := os.MkdirTemp("/var/tmp", "spool") // the usual temporary directory may be in memory
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { os.RemoveAll(dir) })
			n := floetest.StartNode(t, "n1", "--nats", ":4222", "--spool-dir", dir,
				"--queue-memory", fmt.Sprint(budget), "--spool-bytes", fmt.Sprint(c.spool))
			subscribeUnreachable(t, n, subscribers, c.topics)
			publishRoundRobin(t, n, c.topics, c.topics, 16)
			floetest.CheckTime(t, "the stop", harness.Duration(n.Stop), 10*time.Second)
			n.Start()
			n.WaitReady()
			harness.WaitMetricEqual(t, n, subscribers, "floe_events_queued")
			idle, term := n.PeakRSS(), n.MustStatus().Term

			took := harness.Duration(func() { publishRoundRobin(t, n, (c.spool+2*budget)/c.size, c.topics, c.size) })
			files, _ := os.ReadDir(filepath.Join(dir, "spool-n1"))
			open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID()))
			peak, spool := n.PeakRSS(), harness.MustMetric(t, n, "floe_spool_bytes")
			t.Logf("%v; resident %d MiB, before %d; spool %.0f MiB in %d files; %d descriptors",
				took, peak>>20, idle>>20, spool/(1<<20), len(files), len(open))
			if peak > idle+budget*3/2 || int(spool) < c.spool*3/4 || int(spool) > c.spool ||
				len(files) > 2*subscribers || len(open) > 1000 {
				t.Error("the node exceeded a limit, or did not fill the spool")
			}
			if now := n.MustStatus().Term; now != term {
				t.Errorf("term = %d, want %d", now, term)
			}

			n.Kill()
			floetest.CheckTime(t, "the start", harness.Duration(func() { n.Start(); n.WaitReady() }), 5*time.Second)
			harness.WaitMetric(t, n, func(v float64) bool { return int(v) > c.spool/2 }, "floe_spool_bytes")
			n.Kill()
		})
	}
}
