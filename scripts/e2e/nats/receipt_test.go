package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// fullSize is the size of the events that the topic orders.full refuses.
const fullSize = 100_000

// The publishers' token may only publish, on "orders.>". The topic orders.full has used its share of n1's spool.
func TestReceiptsWithTLSTokensAndDeny(t *testing.T) {
	t.Parallel()
	s := startGroupSiteWith(t, []string{"--spool-bytes=32MiB", "--queue-events=100"},
		"orders.full", "orders.sync", "orders.async", "orders.js", "orders.killed")
	n1 := s.Nodes[0]
	n1.Must("create", "payroll", "orders.unread")
	n1.Must("policy", "set", ">", "--durable", "--receipts", "--yes")
	n1.Must("group", "add", "payroll", "billing")
	s.WaitSame()
	if !t.Run("a topic fills up", s.testFillTopic) {
		return
	}
	t.Run("Publish", s.testPublishBesideRefusals)
	t.Run("PublishAsync", s.testPublishAsync)
	t.Run("nats.js", s.testJSPublisher)
	t.Run("killed node", s.testReceiptSurvivesAKill)
}

// publisher returns a client of n1.
func (s *groupSite) publisher(t *testing.T) (natsClient, jetstream.JetStream) {
	t.Helper()
	shop := s.connect(t, s.Nodes[0], s.shopToken)
	js, err := jetstream.New(shop.Conn)
	shop.must(err)
	return shop, js
}

func (s *groupSite) testFillTopic(t *testing.T) {
	shop, js := s.publisher(t)
	var receipts uint64
	for {
		_, err := js.Publish(harness.Context(t), "orders.full", make([]byte, fullSize))
		if errors.Is(err, jetstream.ErrNoStreamResponse) {
			break
		}
		shop.must(err)
		receipts++
	}
	if receipts == 0 {
		t.Fatal("the first event was refused")
	}
	waitGroupBacklog(t, s.Nodes[0], "orders.full", receipts)
}

// Fifty goroutines share one connection, as in an HTTP service, with three whose events are refused.
func (s *groupSite) testPublishBesideRefusals(t *testing.T) {
	const topic = "orders.sync"
	shop, js := s.publisher(t)
	ctx, texts := harness.Context(t), numbered(2500)
	var publishers sync.WaitGroup
	for part := range slices.Chunk(texts, 50) {
		publishers.Go(func() {
			for _, text := range part {
				if ack, err := js.Publish(ctx, topic, []byte(text)); err != nil || ack.Stream != topic {
					t.Errorf("publish %s: %+v, %v", text, ack, err)
					return
				}
			}
		})
	}
	for _, refused := range []string{"orders.full", "orders.unread"} {
		publishers.Go(func() {
			if _, err := js.Publish(ctx, refused, make([]byte, 2*fullSize)); !errors.Is(err, jetstream.ErrNoStreamResponse) {
				t.Errorf("publish on %s: %v", refused, err)
			}
		})
	}
	publishers.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if _, err := js.Publish(ctx, "payroll", nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("publish on a denied subject: %v", err)
		}
	})
	publishers.Wait()
	shop.flush()
	if err := shop.LastError(); !errors.Is(err, nats.ErrPermissionViolation) || shop.Stats().Reconnects != 0 {
		t.Errorf("%d reconnects, and the last error is %v", shop.Stats().Reconnects, err)
	}
	waitGroupBacklog(t, s.Nodes[0], "payroll", 0)
	s.expectEvents(t, topic, texts)
}

// Far more receipts are outstanding than --queue-events allows.
func (s *groupSite) testPublishAsync(t *testing.T) {
	const topic = "orders.async"
	shop, js := s.publisher(t)
	refused, err := js.PublishAsync("orders.full", make([]byte, 2*fullSize))
	shop.must(err)
	texts := numbered(3000)
	var futures []jetstream.PubAckFuture
	for _, text := range texts {
		future, err := js.PublishAsync(topic, []byte(text))
		shop.must(err)
		futures = append(futures, future)
	}
	ctx := harness.Context(t)
	outcome := func(future jetstream.PubAckFuture) error {
		select {
		case <-future.Ok():
			return nil
		case err := <-future.Err():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for _, future := range futures {
		shop.must(outcome(future))
	}
	if err := outcome(refused); !errors.Is(err, jetstream.ErrNoStreamResponse) {
		t.Errorf("publish on the full topic: %v", err)
	}
	s.expectEvents(t, topic, texts)
}

func (s *groupSite) testJSPublisher(t *testing.T) {
	const topic = "orders.js"
	p := peers.NodeJS(t, "nats-publisher.mjs", natsOf(s.Nodes[0]), s.ca, s.shopToken, fmt.Sprint(2*fullSize),
		topic, "payroll", "orders.full", "orders.unread", topic)
	if exit := p.Wait(); exit != 0 {
		t.Fatalf("exit %d: %s", exit, p.Stderr())
	}
	receipt := `orders.js {"stream":"orders.js","seq":0}`
	want := []string{receipt, "payroll denied", "orders.full no responders", "orders.unread no responders", receipt}
	if d := cmp.Diff(want, p.Lines()); d != "" {
		t.Error(d)
	}
	waitGroupBacklog(t, s.Nodes[0], topic, 2)
}

func (s *groupSite) testReceiptSurvivesAKill(t *testing.T) {
	const topic = "orders.killed"
	shop, js := s.publisher(t)
	n1, texts := s.Nodes[0], numbered(20)
	for _, text := range texts {
		_, err := js.Publish(harness.Context(t), topic, []byte(text))
		shop.must(err)
	}
	n1.Kill()
	n1.Start("--join", s.PeersWithout(n1))
	s.expectEvents(t, topic, texts)
}

// expectEvents checks that a worker on n2 gets each event once.
func (s *groupSite) expectEvents(t *testing.T, topic string, texts []string) {
	t.Helper()
	w := s.goWorker(t, s.Nodes[1], topic)
	w.finish(texts...)
	w.expectDone(s.Nodes[0], topic)
}

// The publishers move to another node. A call that is in flight when their connection closes may time out, and then proves nothing.
func TestEventsWithReceiptsArriveWhenTheirNodeGoes(t *testing.T) {
	t.Parallel()
	for name, takeOut := range map[string]func(*floetest.Cluster, *floetest.Node){
		"drain": func(_ *floetest.Cluster, n *floetest.Node) { n.Must("drain") },
		"leave": func(_ *floetest.Cluster, n *floetest.Node) { n.Must("leave") },
		"stop": func(c *floetest.Cluster, n *floetest.Node) {
			n.Stop()
			n.Start("--join", c.PeersWithout(n))
		},
	} {
		t.Run(name, func(t *testing.T) {
			const topic, callers = "orders", 8
			c := floetest.StartCluster(t, 3, withNATS)
			n1, n3 := c.Nodes[0], c.Nodes[2]
			n1.Must("create", topic)
			n1.Must("policy", "set", topic, "--durable", "--receipts", "--yes")
			n1.Must("group", "add", topic, "billing")
			c.WaitSame()
			waitNATSMesh(t, c.Nodes)
			var arrived, confirmed sync.Map
			worker := connectNATS(t, n1)
			_, err := worker.QueueSubscribe(topic, "billing", func(m *nats.Msg) {
				arrived.Store(string(m.Data), true)
				_ = m.Ack() // otherwise the event is repeated
			})
			worker.must(err)
			shop := connectNATS(t, n3)
			js, err := jetstream.New(shop.Conn)
			shop.must(err)

			var calls, receipts atomic.Int64
			var publishers sync.WaitGroup
			ctx, stop := context.WithCancel(t.Context())
			defer publishers.Wait()
			defer stop()
			for range callers {
				publishers.Go(func() {
					for ctx.Err() == nil {
						text := fmt.Sprint("order-", calls.Add(1))
						call, cancel := context.WithTimeout(t.Context(), 2*time.Second)
						_, err := js.Publish(call, topic, []byte(text))
						cancel()
						if err == nil {
							confirmed.Store(text, true)
							receipts.Add(1)
						}
						time.Sleep(5 * time.Millisecond) // the pace of the traffic
					}
				})
			}
			awaitReceipts := func() {
				due := receipts.Load() + 200
				floetest.Eventually(t, floetest.Patience, func() error {
					if missing := due - receipts.Load(); missing > 0 {
						return fmt.Errorf("%d more receipts are due", missing)
					}
					return nil
				})
			}
			awaitReceipts()
			takeOut(c, n3)
			shop.waitReconnected()
			awaitReceipts()
			stop()
			publishers.Wait()
			t.Logf("%d calls, %d receipts", calls.Load(), receipts.Load())
			floetest.Eventually(t, floetest.Patience, func() error {
				for text := range confirmed.Range {
					if _, ok := arrived.Load(text); !ok {
						return fmt.Errorf("%s has a receipt, and has not arrived", text)
					}
				}
				return nil
			})
		})
	}
}
