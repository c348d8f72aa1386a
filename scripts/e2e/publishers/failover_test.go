// Package publishers tests that each kind of publisher and incoming link leaves a node that cannot take its durable events.
package publishers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/cluster/wake"
	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

func TestMain(m *testing.M) { harness.Main(m) }

// faults are the ways in which a site's first node stops taking events.
var faults = map[string]struct {
	strike, repair func(*site) // repair follows the failover, and frees the events that wait on that node
	settings       settings
	// unknown is the number of calls over HTTP or Ice that may fail, because their outcome is unknown.
	unknown int
	// badDisk is set if a link from another floe cluster waits for a drain.
	badDisk bool
	// sparesIceStorm is set if an IceStorm's link must lose nothing, although any error makes it discard events.
	sparesIceStorm bool
}{
	"killed": {
		strike:  func(s *site) { s.first.Kill() },
		repair:  func(s *site) { s.first.Start("--join", s.PeersWithout(s.first)) },
		unknown: 1,
	},
	"frozen": {
		strike: func(s *site) { s.first.Signal(syscall.SIGSTOP) },
		repair: func(s *site) { s.first.Signal(syscall.SIGCONT) },
		// By default, these libraries take minutes to give up a silent connection.
		settings: settings{
			nats: []nats.Option{nats.PingInterval(pingInterval)},
			ice:  []string{"--Ice.ACM.Client.Timeout=10", "--Ice.Override.ConnectTimeout=5000"},
		},
		unknown: 1,
	},
	"drained": {strike: func(s *site) { s.first.Must("drain") }, sparesIceStorm: true},
	"left":    {strike: func(s *site) { s.first.Must("leave") }, unknown: 1, sparesIceStorm: true},
	"removed": {strike: func(s *site) { s.Nodes[1].Must("remove", s.first.ID) }, unknown: 1},
	"full disk": {
		strike:         func(s *site) { s.fillDisk(s.first) },
		settings:       settings{smallDisks: true},
		unknown:        1,
		badDisk:        true,
		sparesIceStorm: true,
	},
	"lost spool":     {strike: func(s *site) { s.loseSpool(s.first) }, unknown: 1, badDisk: true, sparesIceStorm: true},
	"two full disks": {strike: (*site).fillAllButSecond, settings: settings{smallDisks: true}, unknown: 2, badDisk: true},
}

// All publishers start at n1. They resume at another node without an operator, and each confirmed event arrives.
func TestPublishersLeaveANodeThatCannotTakeEvents(t *testing.T) {
	t.Parallel()
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			s := startSite(t, fault.settings)
			w := s.startWorker(s.Nodes[2])
			all := s.startPublishers()
			first := w.awaitOneOrigin(all)
			fault.strike(s)
			for _, p := range all {
				w.awaitOtherOrigin(p, first)
			}
			for _, p := range all {
				p.stop()
			}
			if fault.repair != nil {
				fault.repair(s)
			}
			for _, p := range all {
				w.awaitConfirmed(p)
				confirmed, failures := p.results()
				t.Logf("%s: %d confirmed, %d failed", p.topic, len(confirmed), len(failures))
				if len(failures) > fault.unknown && p.topic != "nats" { // a NATS connection first has to be old enough
					t.Errorf("%s failed %d times: %q", p.topic, len(failures), failures)
				}
			}
		})
	}
}

// fillAllButSecond spares n2, because the Ice publisher selects its endpoints in order, and would alternate between the
// first two.
func (s *site) fillAllButSecond() {
	s.fillDisk(s.Nodes[2])
	s.fillDisk(s.first)
}

// loseSpool puts a file in the place of a node's spool.
func (s *site) loseSpool(n *floetest.Node) {
	spool := filepath.Join(n.Dir, "spool")
	floetest.Eventually(s.t, floetest.Patience, func() error { // the node may create the directory again in between
		return errors.Join(os.RemoveAll(spool), os.WriteFile(spool, nil, 0o600))
	})
}

func TestPublishersFindTheLastHealthyDiskWithoutAQuorum(t *testing.T) {
	t.Parallel()
	s := startSite(t, settings{smallDisks: true})
	healthy := s.Nodes[1]
	w := s.startWorker(healthy)
	s.fillAllButSecond()
	s.awaitLostQuorum(healthy)
	all := s.startPublishers()
	w.awaitOneOrigin(all)
	for _, p := range all {
		p.stop()
		w.awaitConfirmed(p)
		_, failures := p.results()
		if len(failures) > 2 && p.topic != "nats" {
			t.Errorf("%s failed %d times: %q", p.topic, len(failures), failures)
		}
	}
}

func (s *site) awaitLostQuorum(at *floetest.Node) {
	floetest.Eventually(s.t, floetest.Patience, func() error {
		out := at.Floe("topics", "--timeout", "1s")
		if out.Exit == 0 {
			return errors.New("the cluster still serves reads")
		}
		return nil
	})
}

func TestPublisherStaysWhileTheOtherNodesDrainOrFail(t *testing.T) {
	t.Parallel()
	s := startSite(t, settings{})
	drained, failing := s.Nodes[1], s.Nodes[2]
	drained.Must("drain")
	for _, n := range []*floetest.Node{failing, s.first} {
		s.loseSpool(n)
		floetest.Eventually(t, floetest.Patience, func() error {
			out := n.Floe("pub", "pub", "1")
			if !strings.Contains(out.Stderr, notAccepted) {
				return fmt.Errorf("%s does not refuse events: %s", n.ID, out.Stderr)
			}
			return nil
		})
	}
	conn := s.connect(s.first)
	movable := time.Now().Add(moveAfter)
	for late := 0; late < enough; {
		if time.Now().After(movable) {
			late++
		}
		_, err := conn.Request("nats", []byte("1"), floetest.Patience/4)
		if !errors.Is(err, nats.ErrNoResponders) || conn.Stats().Reconnects > 0 {
			t.Fatalf("got %v after %d reconnects, want a refusal on the same connection", err, conn.Stats().Reconnects)
		}
		wake.After(t.Context(), pace)
	}
}

func TestWithAllDisksFullPublishersAreRefusedAndWorkersEmptyTheBacklog(t *testing.T) {
	t.Parallel()
	s := startSite(t, settings{smallDisks: true})
	all := s.startPublishers()
	floetest.Eventually(t, floetest.Patience, func() error {
		backlogs, err := s.first.Client(floetest.Patience).Groups(t.Context())
		for _, g := range backlogs.Groups {
			if g.Backlog < enough {
				return fmt.Errorf("%s has a backlog of %d", g.Topic, g.Backlog)
			}
		}
		return err
	})
	for _, n := range s.Nodes {
		s.fillDisk(n)
	}
	for _, p := range all {
		floetest.Eventually(t, floetest.Patience, func() error {
			_, failures := p.results()
			if len(failures) == 0 || !strings.Contains(failures[len(failures)-1], p.refusal) {
				return fmt.Errorf("%s has no refusal: %q", p.topic, failures)
			}
			return nil
		})
	}
	w := s.startWorker(s.first)
	for _, p := range all {
		w.awaitConfirmed(p)
	}
	for _, p := range all {
		p.stop()
		w.awaitConfirmed(p)
		confirmed, failures := p.results()
		t.Logf("%s: %d confirmed, %d failed", p.topic, len(confirmed), len(failures))
		for _, failure := range failures {
			if !strings.Contains(failure, "the spool is full") && !strings.Contains(failure, "no space") && p.topic != "nats" {
				t.Errorf("%s failed without naming the cause: %s", p.topic, failure)
			}
		}
	}
}
