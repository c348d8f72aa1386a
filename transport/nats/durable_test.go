package nats

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/native"
)

// durableNode is a node with a spool and with queue groups. Its Ice subscribers and links take no events.
type durableNode struct {
	*node
	othersAreFull atomic.Bool
	native        *native.Native
	spool         string
	removed       atomic.Bool
}

func (n *durableNode) Subscriber(r *delivery.Receiver, t *topics.Topic, s *topics.Subscription) delivery.Sender {
	if s.Group == "" {
		return limitedSender{}
	}
	return n.native.GroupSender(r, t.Name, s.Group)
}

func (*durableNode) HandoverNote(string) []byte { return nil }

func (*durableNode) Link(*delivery.Receiver, *topics.Topic, *topics.Link) delivery.Sender {
	return stalledSenders{}
}

// limitedSender takes no events, and could send none above 500 KB.
type limitedSender struct{ stalledSenders }

func (limitedSender) MaxTail() int { return 500_000 }

func startDurable(t *testing.T, spoolBytes int64) *durableNode {
	n := &durableNode{node: &node{Cluster: fakecluster.New(fsm.New(fsm.Config{})), t: t}, spool: filepath.Join(t.TempDir(), "spool")}
	n.do(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: n.spool, SpoolBytes: spoolBytes})
	t.Cleanup(budget.Close)
	record := func(string, delivery.Recipient, time.Time, proto.Event) []byte { return []byte("{}\n") }
	n.hub = delivery.New(delivery.Config{Cluster: n, Opener: n, Budget: budget, Record: record})
	n.native = native.New(native.Config{Node: "n1", Cluster: n, Hub: n.hub})
	n.hub.Tap(n.native)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.hub.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	n.serve(Config{Node: "n1", Cluster: n, Native: n.native, Removed: n.removed.Load,
		RoomElsewhere: func(context.Context) bool { return !n.othersAreFull.Load() }})
	return n
}

// declare creates a topic under a policy, with the queue group "w".
func (n *durableNode) declare(p fsm.Policy) {
	n.t.Helper()
	n.do(fsm.CreateTopic{Name: p.Pattern})
	n.do(fsm.SetPolicy{Policy: p})
	n.do(fsm.AddGroup{Topic: p.Pattern, Name: "w"})
}

// breakSpool puts a file in the place of the spool's directory, so that the first event of a topic cannot be synced.
func (n *durableNode) breakSpool(topic string) (repair func()) {
	// The topic's receivers are opened and recorded first. If that work met the fault, the event would be refused instead.
	if !n.hub.Topic(topic).Alive() {
		n.t.Fatal("no topic ", topic)
	}
	time.Sleep(time.Second)
	virtual.Wait()
	away := n.spool + ".away"
	if err := errors.Join(os.Rename(n.spool, away), os.WriteFile(n.spool, nil, 0o600)); err != nil {
		n.t.Fatal(err)
	}
	return func() {
		virtual.Wait()
		if err := errors.Join(os.Remove(n.spool), os.Rename(away, n.spool)); err != nil {
			n.t.Fatal(err)
		}
	}
}

// counts returns how many events of a topic its receivers were offered, and how many of them they have acknowledged.
func (n *durableNode) counts(topic string) (offered, acknowledged uint64) {
	virtual.Wait()
	for _, r := range n.hub.TopicStats(n.View().Graph.ID(topic)).Receivers {
		offered += r.Offered
		acknowledged += r.Delivered
	}
	return offered, acknowledged
}

// expectSilence checks that the node sends nothing.
func (c *client) expectSilence() {
	c.t.Helper()
	c.SetReadDeadline(time.Now().Add(time.Second))
	defer c.SetReadDeadline(time.Now().Add(time.Minute))
	if line, err := c.r.ReadString('\n'); !errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Fatalf("got %q, %v; want nothing", line, err)
	}
}

func publishOfSize(subjects string, size int) string {
	return "PUB " + subjects + " " + strconv.Itoa(size) + "|" + strings.Repeat("x", size) + "|"
}
