package memory

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

const (
	nodeLimit = 256 * mib
	// publishers is how many events are published at the same time.
	publishers = 4
	// troubleTime is how long slow or failing clients keep a node busy before it is checked. Windows that nothing limits
	// fill the memory well within that time.
	troubleTime = 6 * time.Second

	healthyTopic  = "healthy"
	healthyEvents = 200
	healthySize   = 16 << 10
)

// backlogs describes the events that wait for one kind of receiver. Together they are about as large as nodeLimit.
type backlogs struct {
	topics, events, size int
}

// Each kind of receiver gets many backlogs while its clients are absent. The clients then fail, are slow, and at last
// work well. The node restarts into the failing and into the slow clients.
func TestBacklogsStayWithinThePlan(t *testing.T) {
	for _, c := range []struct {
		name      string
		backlogs  backlogs
		receivers func(*trial) receivers
	}{
		{name: "groups", backlogs: backlogs{topics: 30, events: 140, size: 64 << 10}, receivers: newGroups},
		{name: "oneway", backlogs: backlogs{topics: 36, events: 140, size: 64 << 10}, receivers: newOnewaySubscribers},
		{name: "twoway", backlogs: backlogs{topics: 100, events: 6, size: 500e3}, receivers: newTwowaySubscribers},
		{name: "links", backlogs: backlogs{topics: 100, events: 40, size: 64 << 10}, receivers: newLinks},
	} {
		t.Run(c.name, func(t *testing.T) {
			tr := startTrial(t, c.backlogs)
			clients := c.receivers(tr)
			tr.plan(clients)

			for _, topic := range tr.topics {
				tr.publish(tr.ledger, topic, c.backlogs.events, c.backlogs.size)
			}
			tr.checkNode("absent clients")

			clients.behave(failing)
			tr.endure(clients, "failing clients")
			tr.node.Stop()
			tr.start()
			tr.endure(clients, "failing clients after a stop")

			clients.behave(slow)
			tr.endure(clients, "slow clients")
			tr.node.Kill()
			tr.start()
			tr.endure(clients, "slow clients after a crash")

			clients.behave(well)
			tr.await(clients.checkFinished)
			tr.checkNode("drained backlogs")
		})
	}
}

// trial is a limited node with durable topics, and a healthy worker beside them.
type trial struct {
	t       *testing.T
	node    *floetest.Node
	cgroup  *cgroup
	topics  []string
	ledger  *ledger // of the events in topics
	healthy *ledger
	planned int64 // bytes
	batches int   // calls of publish
}

func startTrial(t *testing.T, b backlogs) *trial {
	tr := &trial{t: t, ledger: newLedger(), healthy: newLedger()}
	tr.node, tr.cgroup = newLimitedNode(t, nodeLimit, withNATS)
	t.Cleanup(func() {
		if tr.cgroup.hasKilled() {
			t.Error("the kernel has killed the node for lack of memory")
		}
	})
	tr.start()

	for i := range b.topics {
		tr.topics = append(tr.topics, fmt.Sprintf("busy.%d", i))
	}
	createDurable(tr.node, append([]string{healthyTopic}, tr.topics...))
	addGroups(t, tr.node, []string{healthyTopic})
	startWorker(t, tr.node, healthyTopic, well, tr.healthy)
	return tr
}

func createDurable(n *floetest.Node, topics []string) {
	n.Must(append([]string{"create"}, topics...)...)
	n.Must("policy", "set", ">", "--durable", "--receipts", "--retry", "1h", "--yes")
}

func (tr *trial) start() {
	tr.node.Start()
	tr.node.WaitReady()
}

// plan looks up how much memory the node may take.
func (tr *trial) plan(clients receivers) {
	l := load{
		topics:      len(tr.topics) + 1,
		subscribers: len(tr.topics) + 1,
		backlogs:    len(tr.topics) + 1,
		publishers:  publishers,
		queueMemory: harness.MustMetric(tr.t, tr.node, "floe_queue_memory_limit_bytes"),
	}
	if _, isLinks := clients.(*links); isLinks {
		l.backlogs = 1 // the healthy group
	}
	tr.planned = plannedMemory(tr.t, l)
}

// publish publishes events, each of which floe must confirm.
func (tr *trial) publish(l *ledger, topic string, events, size int) {
	tr.t.Helper()
	conn := connectNATS(tr.t, tr.node)
	defer conn.Close()
	js, err := conn.JetStream(nats.MaxWait(floetest.Patience))
	check(tr.t, err)

	tr.batches++
	var running errgroup.Group
	running.SetLimit(publishers)
	for i := range events {
		name := fmt.Sprintf("event-%d-%d", tr.batches, i)
		running.Go(func() error {
			if _, err := js.Publish(topic, newEvent(name, size)); err != nil {
				return fmt.Errorf("publish to %s: %w", topic, err)
			}
			l.confirm(name)
			return nil
		})
	}
	check(tr.t, running.Wait())
}

// endure waits until the node sends to the clients, lets that go on for troubleTime, and checks the node.
func (tr *trial) endure(clients receivers, what string) {
	tr.t.Helper()
	before := clients.attempts()
	tr.await(func() error {
		if clients.attempts() == before {
			return errors.New("no event has reached the " + what)
		}
		return nil
	})

	time.Sleep(troubleTime)
	tr.checkNode(what)
}

// checkNode checks that the healthy worker finishes new events, and that the node has stayed within the plan.
func (tr *trial) checkNode(what string) {
	tr.t.Helper()
	tr.checkAlive()
	took := harness.Duration(func() {
		tr.publish(tr.healthy, healthyTopic, healthyEvents, healthySize)
		tr.await(tr.healthy.checkFinished)
	})

	peak := tr.node.PeakRSS()
	tr.t.Logf("%s: peak %d MiB of %d planned; the healthy worker took %v", what, peak/mib, tr.planned/mib, took.Round(time.Millisecond))
	if peak > tr.planned {
		tr.t.Errorf("%s: the node took more memory than the production guide plans", what)
	}
}

// await waits until ok returns nil, and fails at once if the node ends.
func (tr *trial) await(ok func() error) {
	tr.t.Helper()
	floetest.Eventually(tr.t, floetest.Patience, func() error {
		tr.checkAlive()
		return ok()
	})
}

func (tr *trial) checkAlive() {
	tr.t.Helper()
	if !tr.node.Running() {
		tr.t.Fatal("the node has ended")
	}
}
