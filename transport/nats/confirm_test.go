package nats

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/native"
)

// stalledSenders take no events.
type stalledSenders struct{ delivery.Opener }

func (s stalledSenders) Subscriber(*delivery.Receiver, *topics.Topic, *topics.Subscription) delivery.Sender {
	return s
}
func (stalledSenders) Ready(*delivery.Burst) {}
func (stalledSenders) Urge()                 {}
func (stalledSenders) Close()                {}

func TestPongAcknowledgesOnlyStoredMessagesOfDurableTopics(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, dir := &node{Cluster: fakecluster.New(fsm.New(fsm.Config{})), t: t}, filepath.Join(t.TempDir(), "spool")
		n.do(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
		n.do(fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "a"}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}},
			fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}}}})
		budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: dir, SpoolBytes: 64 << 10})
		defer budget.Close()
		hub := delivery.New(delivery.Config{Cluster: n, Opener: stalledSenders{}, Budget: budget})
		var removed atomic.Bool
		n.serve(Config{Node: "n1", Cluster: n, Native: native.New(native.Config{Node: "n1", Cluster: n, Hub: hub}), Removed: removed.Load})

		first := n.connect("")
		first.talk("PUB a 1|x|PING|PUB a 1|y|PING|SUB b 1|PUB b 1|z|", "PONG|PONG|MSG b 1 1|z|")
		n.dial().talk("PUB a 1|x|PING|PUB a 1|y|PING|", "+OK|PONG|+OK|PONG|")
		n.connect("").talk("PUB a 1|x|PING|PUB a 70000|"+strings.Repeat("x", 70_000)+"|PING|",
			"PONG|-ERR 'Permissions Violation for Publish: a durable topic cannot accept the event: the spool is full'|$")
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		c := n.connect("")
		c.talk("PUB a 1|x|PING|", "-ERR '"+refusalPrefix+delivery.ErrNotSynced.Error())
		if rest, _ := io.ReadAll(c.r); strings.Contains(string(rest), "PONG") {
			t.Errorf("the error is followed by %q", rest)
		}
		if got := n.server.Stats().BadInput; got != 0 {
			t.Errorf("%d failures of the spool count as bad input", got)
		}
		removed.Store(true)
		first.talk("PING|", "$")
	})
}
