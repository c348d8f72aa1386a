package memory

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

type behaviour string

const (
	well    behaviour = "well"    // finishes each event at once
	slow    behaviour = "slow"    // accepts events, but finishes few
	failing behaviour = "failing" // refuses each event
)

// receivers are the receivers of a trial's topics, all of one kind. Their clients are absent at first.
type receivers interface {
	// behave replaces the clients. The events that the former ones held stay unfinished.
	behave(behaviour)
	// attempts returns a number that grows while events reach the clients.
	attempts() int
	// checkFinished returns an error unless the clients have finished every confirmed event.
	checkFinished() error
}

const (
	withNATS  = "--nats=:4222"
	groupName = "workers"
)

func connectNATS(t *testing.T, n *floetest.Node) *nats.Conn {
	t.Helper()
	conn, err := nats.Connect(net.JoinHostPort(n.IP, "4222"), nats.Timeout(floetest.Patience),
		nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))
	check(t, err)
	return conn
}

func addGroups(t *testing.T, n *floetest.Node, topics []string) {
	t.Helper()
	client := n.Client(floetest.Patience)
	for _, topic := range topics {
		check(t, client.AddGroup(t.Context(), topic, groupName))
	}
}

// worker is a NATS client that works for the groups of all topics that match a subject.
type worker struct {
	conn     *nats.Conn
	attempts atomic.Int64
}

func startWorker(t *testing.T, n *floetest.Node, subject string, b behaviour, l *ledger) *worker {
	t.Helper()
	w := &worker{conn: connectNATS(t, n)}
	t.Cleanup(w.conn.Close)

	// An answer can be lost when the node restarts. The event is then repeated, so errors are ignored.
	jobs, err := w.conn.QueueSubscribe(subject, groupName, func(m *nats.Msg) {
		w.attempts.Add(1)
		if b == failing {
			_ = m.Nak()
			return
		}
		if b == slow {
			time.Sleep(time.Second)
		}
		l.finish(nameOf(m.Data))
		_ = m.Ack()
	})
	check(t, err)
	check(t, jobs.SetPendingLimits(-1, -1))
	return w
}

// groups gives each topic a queue group. One worker serves them all.
type groups struct {
	*trial
	worker *worker
}

func newGroups(tr *trial) receivers {
	addGroups(tr.t, tr.node, tr.topics)
	return &groups{trial: tr}
}

func (g *groups) behave(b behaviour) {
	if g.worker != nil {
		g.worker.conn.Close()
	}
	g.worker = startWorker(g.t, g.node, "busy.*", b, g.ledger)
}

func (g *groups) checkFinished() error { return g.ledger.checkFinished() }

func (g *groups) attempts() int { return int(g.worker.attempts.Load()) }

// subscribers gives each topic an Ice subscriber. One process of subscriber.py serves them all.
type subscribers struct {
	*trial
	endpoint string
	process  *peers.Process
}

func newOnewaySubscribers(tr *trial) receivers { return newSubscribers(tr, "-o") }
func newTwowaySubscribers(tr *trial) receivers { return newSubscribers(tr, "-t") }

func newSubscribers(tr *trial, mode string) receivers {
	ip := floetest.NewIP(tr.t)
	s := &subscribers{trial: tr, endpoint: harness.Endpoint("tcp", ip, strconv.Itoa(peers.FreePort(tr.t, ip)))}
	for _, topic := range tr.topics {
		proxy := fmt.Sprintf("%s %s:%s", topic, mode, s.endpoint)
		harness.SubscribeProxy(tr.t, tr.node, topic, proxy, nil)
	}
	return s
}

func (s *subscribers) behave(b behaviour) {
	if s.process != nil {
		s.process.Kill()
		s.collect()
	}
	s.process = peers.Server(s.t, peers.PythonWithIce(s.t), "subscriber.py", s.endpoint, string(b))
	s.process.WaitLine("ready")
}

func (s *subscribers) attempts() int { return len(s.process.Lines()) }

func (s *subscribers) checkFinished() error {
	s.collect()
	return s.ledger.checkFinished()
}

// collect enters the events that the process has finished in the ledger.
func (s *subscribers) collect() {
	for _, line := range s.process.Lines() {
		if name, ok := strings.CutPrefix(line, "finished "); ok {
			s.ledger.finish(name)
		}
	}
}

// links links each topic to its namesake on a node of another cluster, which has no limit. A worker there finishes the
// events.
type links struct {
	*trial
	far       *floetest.Node
	worker    *worker
	behaviour behaviour
	thaw      func()
}

func newLinks(tr *trial) receivers {
	far := floetest.StartNode(tr.t, "far", withNATS)
	createDurable(far, tr.topics)
	addGroups(tr.t, far, tr.topics)
	worker := startWorker(tr.t, far, "busy.*", well, tr.ledger)

	tr.node.Must("clusters", "add", "far", far.Peer())
	client := tr.node.Client(floetest.Patience)
	for _, topic := range tr.topics {
		_, err := client.Link(tr.t.Context(), api.NewLink{From: topic, Cluster: "far", To: topic})
		check(tr.t, err)
	}

	far.Stop()
	return &links{trial: tr, far: far, worker: worker}
}

// behave must be called with failing, slow and well, in this order.
func (l *links) behave(b behaviour) {
	switch b {
	case failing:
		l.far.Start("--spool-bytes", "0") // without a spool, its durable topics refuse events
		l.far.WaitReady()
	case slow:
		l.far.Stop()
		l.far.Start()
		l.far.WaitReady()
		l.thaw = l.freezeMostly()
	case well:
		l.thaw()
	}
	l.behaviour = b
}

// freezeMostly lets the far node run for only a fiftieth of the time, until thaw is called or the test ends.
func (l *links) freezeMostly() (thaw func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			l.far.Signal(syscall.SIGSTOP)
			time.Sleep(490 * time.Millisecond)
			l.far.Signal(syscall.SIGCONT)
			time.Sleep(10 * time.Millisecond)
		}
	})

	thaw = func() {
		cancel()
		running.Wait()
	}
	l.t.Cleanup(thaw)
	return thaw
}

func (l *links) checkFinished() error { return l.ledger.checkFinished() }

func (l *links) attempts() int {
	if l.behaviour == failing {
		return int(harness.MustMetric(l.t, l.far, "floe_publishes_refused_total"))
	}
	return int(l.worker.attempts.Load())
}
