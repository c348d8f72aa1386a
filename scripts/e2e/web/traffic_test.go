package web

import (
	"fmt"
	"math"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/transport/http/api"
)

const withNATS = "--nats=:4222"

// connect opens a NATS connection that subscribes to the given subjects and does not reconnect.
func connect(t *testing.T, n *floetest.Node, name string, subjects ...string) *nats.Conn {
	t.Helper()
	conn, err := nats.Connect(net.JoinHostPort(n.IP, "4222"),
		nats.Name(name), nats.NoReconnect(), nats.Timeout(floetest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	for _, subject := range subjects {
		if _, err := conn.Subscribe(subject, func(*nats.Msg) {}); err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.FlushTimeout(floetest.Patience); err != nil {
		t.Fatal(err)
	}
	return conn
}

// keepPublishing publishes on a subject until the test ends, at a rate that swings around perSecond. The events have
// the costs 2 to 7.
func keepPublishing(t *testing.T, conn *nats.Conn, subject string, perSecond float64) {
	var publisher sync.WaitGroup
	t.Cleanup(publisher.Wait)
	publisher.Go(func() {
		ticker := time.NewTicker(50 * time.Millisecond)
		defer ticker.Stop()
		for start, sent := time.Now(), 0; t.Context().Err() == nil; <-ticker.C {
			s := time.Since(start).Seconds()
			for due := perSecond * (s + 2*math.Sin(s/7) + 0.3*math.Sin(s/2)); float64(sent) < due; sent++ {
				m := nats.NewMsg(subject)
				m.Header.Set("cost", fmt.Sprint(2+sent%6))
				m.Data = fmt.Appendf(nil, `{"order":%d,"items":%d}`, 40000+sent, 1+sent*7%5)
				if err := conn.PublishMsg(m); err != nil {
					t.Errorf("publish on %s: %v", subject, err)
					return
				}
			}
		}
	})
}

func apply(t *testing.T, n *floetest.Node, script string) {
	t.Helper()
	if _, err := n.Client(floetest.Patience).Apply(t.Context(), api.Apply{Script: script}); err != nil {
		t.Fatal(err)
	}
}

// TestPageWithTraffic opens the page of three nodes with five topics, publishers and subscribers. With FLOE_SCREENSHOTS
// it first lets the charts fill; five-topic.png is then docs/operate/web-ui.png.
func TestPageWithTraffic(t *testing.T) {
	t.Parallel()
	slice := harness.TempFile(t, "module Demo { interface Pager { void say(string text); } }")
	c := floetest.StartCluster(t, 3, withNATS)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n1.Must("slice", "load", slice, "--yes")
	apply(t, n1, "create orders payments shipping audit alerts\nlink orders shipping 5\nlink orders audit\n"+
		"link orders alerts 1\nlink payments audit\n")
	endpoints := []string{
		"service-ricxapp-kpimon-rmr.ricxapp:4560", "service-ricxapp-kpimon-standby-rmr.ricxapp:4560",
		"service-ricxapp-anomaly-detection-rmr.ricxapp.svc.cluster.local:4560",
	}
	harness.LoadRoutes(t, n1, fmt.Sprintf("newrt|start\nmse|12050|-1|%s,%s;%s\n"+
		"mse|12010,service-ricplt-submgr-rmr.ricplt:4560|-1|%%meid\nmse|12011|-1|service-ricplt-submgr-rmr.ricplt:4560\n"+
		"newrt|end|3\n", endpoints[0], endpoints[1], endpoints[2]))

	connect(t, n1, "billing", "orders", "payments")
	connect(t, n3, "fraud-check", "orders")
	connect(t, n2, "archiver", "audit")
	pager := connect(t, n3, "<b>pager</b>", "alerts")
	const sensors = 60
	for i := range sensors {
		connect(t, c.Nodes[i%3], fmt.Sprint("sensor-", i), fmt.Sprint("config.", i))
	}
	sink, err := net.ListenPacket("udp", net.JoinHostPort(n1.IP, "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sink.Close() }()
	_, port, _ := net.SplitHostPort(sink.LocalAddr().String())
	harness.SubscribeProxy(t, n1, "orders", "dashboard -d:udp -h "+n1.IP+" -p "+port, nil)
	connect(t, n2, "dispatch", "shipping")
	// This subscriber accepts no connection, so it gets a backlog once the story publishes on its topic.
	harness.SubscribeProxy(t, n1, "alerts", "warehouse:tcp -h "+n1.IP+" -p 9", map[string]string{"retryCount": "-1"})
	// The page stops watching a topic after 10,000 events. At this rate, that takes longer than browserTimeout.
	keepPublishing(t, connect(t, n2, "shop"), "orders", 30)
	keepPublishing(t, connect(t, n3, "checkout"), "payments", 12)

	chartSeconds := 0
	if os.Getenv("FLOE_SCREENSHOTS") != "" {
		chartSeconds = 110
	}
	runBrowser(t, "fiveTopics", n1,
		map[string]any{"chartSeconds": chartSeconds, "sensors": sensors, "endpoints": endpoints})
	if !t.Failed() && !pager.IsClosed() {
		t.Error("the client that the page disconnected is still connected")
	}
}

// TestPageOpensOnBusiestTopics has 5,000 topics around an idle hub. The few with traffic are far from it.
func TestPageOpensOnBusiestTopics(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	var script strings.Builder
	script.WriteString("create hub\n")
	name := func(i int) string { return fmt.Sprintf("site%d.line%d", i/10, i%10) }
	for i := range 4999 {
		fmt.Fprintf(&script, "create %s\n", name(i))
		if i%10 != 0 {
			fmt.Fprintf(&script, "link %s %s\n", name(i), name(i-i%10))
		} else if i < 4000 {
			fmt.Fprintf(&script, "link hub %s 5\n", name(i))
		}
	}
	apply(t, n, script.String())
	var busy []string
	conn := connect(t, n, "plant")
	for rank, i := range []int{4101, 4102, 4105, 4333, 4334, 4700, 4871, 4998} {
		keepPublishing(t, conn, name(i), 400/float64(1+rank))
		busy = append(busy, name(i))
	}
	runBrowser(t, "largeGraph", n, map[string]any{"busy": busy})
}
