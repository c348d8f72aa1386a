package nats

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"floe/scripts/floetest"
)

// startOrders returns two nodes with the durable topic orders, which has the group billing and no --retry.
func startOrders(t *testing.T) (n1, n2 *floetest.Node) {
	c := floetest.StartCluster(t, 2, withNATS)
	n1, n2 = c.Nodes[0], c.Nodes[1]
	n1.Must("create", "orders")
	n1.Must("policy", "set", "orders", "--durable")
	n1.Must("group", "add", "orders", "billing")
	c.WaitSame()
	return n1, n2
}

func TestErrorsOfAServiceAreSetAsideAndReplayed(t *testing.T) {
	t.Parallel()
	n1, n2 := startOrders(t)
	var repaired atomic.Bool
	var done atomic.Int32
	handle := func(r micro.Request) {
		var err error
		switch {
		case repaired.Load():
			done.Add(1)
			err = r.Respond([]byte("done"))
		case strings.HasSuffix(string(r.Data()), "0"):
			err = r.Respond([]byte("-ERR database is down"))
		default:
			err = r.Error("500", "database is down", nil)
		}
		if err != nil {
			t.Error(err)
		}
	}
	worker := connectNATS(t, n2)
	_, err := micro.AddService(worker.Conn, micro.Config{Name: "billing", Version: "1.0.0", QueueGroup: "billing",
		Endpoint: &micro.EndpointConfig{Subject: "orders", Handler: micro.HandlerFunc(handle)}})
	worker.must(err)
	worker.flush()

	shop := connectNATS(t, n1)
	for _, text := range numbered(20) {
		shop.pub("orders", text)
	}
	shop.flush()
	waitGroupBacklog(t, n1, "orders", 0)
	if o := n1.Floe("status", "--check"); o.Exit != 1 || !strings.Contains(o.Stdout, "set aside") {
		t.Errorf("want a problem about the failed events: %v", o)
	}

	repaired.Store(true)
	n1.Must("failed", "replay", "orders")
	floetest.Eventually(t, floetest.Patience, func() error {
		if got := done.Load(); got != 20 {
			return fmt.Errorf("the service has done %d of 20 events", got)
		}
		return nil
	})
	waitGroupBacklog(t, n1, "orders", 0)
}

func TestRepeatedHeaderSurvivesAKillAndAReplay(t *testing.T) {
	t.Parallel()
	n1, n2 := startOrders(t)
	tags := []string{"b", "a, c", "b", "100%"}
	shop := connectNATS(t, n1)
	shop.must(shop.PublishMsg(&nats.Msg{Subject: "orders", Data: []byte("tagged"), Header: nats.Header{"Tag": tags}}))
	shop.flush()
	shop.Close()
	n1.Kill()
	n1.Start()
	n1.WaitReady()

	w := joinGroup(connectNATS(t, n2), "orders")
	first := w.expect("tagged")
	w.client.must(first.Term())
	w.expectDone(n1, "orders")
	n2.Must("failed", "replay", "orders")

	want := nats.Header{"Tag": tags, "floe.id": {idOf(t, first)}}
	for _, m := range []*nats.Msg{first, w.expect("tagged")} {
		if d := cmp.Diff(want, m.Header); d != "" {
			t.Error(d)
		}
	}
}
