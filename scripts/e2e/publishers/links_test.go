package publishers

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// linkKind is the sender of an incoming link, and how the link was made.
type linkKind string

const (
	fromIceStorm linkKind = "IceStorm"
	fromCluster  linkKind = "floe cluster"
	fromAddress  linkKind = "floe with --at"
)

// drainHoldsLinks is how long a draining node that cannot empty its queues keeps the links from other clusters.
const drainHoldsLinks = time.Minute

// The fault strikes the node that receives the link. Only a link between floe clusters needs an operator, at a bad disk.
func TestLinksLeaveANodeThatCannotTakeEvents(t *testing.T) {
	needs.Soak(t, "long")
	for name, fault := range faults {
		for _, kind := range []linkKind{fromIceStorm, fromCluster, fromAddress} {
			t.Run(name+"/"+string(kind), func(t *testing.T) {
				t.Parallel()
				s := startSite(t, settings{smallDisks: fault.settings.smallDisks, mayRepeat: kind == fromIceStorm})
				l := s.startLink(kind)
				s.putReceiverFirst()
				w := s.startWorker(s.Nodes[2])
				w.awaitConfirmed(l.publisher)

				fault.strike(s)
				before, _ := l.results()
				needsDrain := kind == fromCluster && fault.badDisk
				drained := false
				floetest.Eventually(t, 2*drainHoldsLinks+floetest.Patience, func() error {
					if needsDrain && s.drainAsAdvised(l.sender) {
						drained = true
					}
					return w.checkFlowAfter(l.topic, len(before))
				})
				if needsDrain && !drained {
					t.Error("the link has moved by itself")
				}

				l.stop()
				if fault.repair != nil {
					fault.repair(s)
				}
				if kind != fromIceStorm || fault.sparesIceStorm {
					w.awaitConfirmed(l.publisher)
				}
			})
		}
	}
}

func TestIceStormThatKnowsOnlyABadDiskLosesNothingOnItsOrdinaryLink(t *testing.T) {
	needs.Soak(t, "long")
	t.Parallel()
	const events = 12000 // enough for two attempts to move the durable link
	s := startSite(t, settings{publishesOnlyFirst: true})
	storm := s.linkFromIceStorm()
	s.admin(storm, "create Other/plain IceStorm/not.durable; link Other/plain IceStorm/not.durable")
	subscriber := peers.Subscribe(t, harness.Service(s.first), peers.CPP, "not.durable")
	s.publishThrough(storm, "source")
	s.putReceiverFirst()

	peers.StartPublisher(t, storm, peers.CPP, "plain", "--mode", "twoway", "--count", fmt.Sprint(events), "--rate", "800")
	subscriber.WaitEvents(enough)
	s.loseSpool(s.first)
	subscriber.WaitEvents(events)

	if !strings.Contains(s.first.Log(), "client sent to another node") {
		t.Error("the node did not try to move the durable link")
	}
}

// incomingLink is a publisher at another server, whose topic is linked to the site's topic "ice".
type incomingLink struct {
	*publisher
	sender *floetest.Node // nil for an IceStorm
}

func (s *site) startLink(kind linkKind) (l incomingLink) {
	var service peers.Service
	if kind == fromIceStorm {
		service = s.linkFromIceStorm()
	} else {
		l.sender = s.linkFromFloe(kind)
		service = harness.Service(l.sender)
	}

	l.publisher = s.publishThrough(service, "source", "--size", "8192") // more than the last page of a full disk can take
	l.topic = "ice"
	return l
}

// linkFromIceStorm shortens the times for which IceStorm discards events and waits for a frozen node.
func (s *site) linkFromIceStorm() peers.Service {
	storm := peers.IceStorm(s.t, "--instance", "Other",
		"Discard.Interval=1", "Ice.ACM.Client.Timeout=10", "Ice.Override.ConnectTimeout=5000")
	s.admin(storm.Service, "create Other/source; link Other/source IceStorm/ice")
	return storm.Service
}

// admin runs icestormadmin with an IceStorm and the site.
func (s *site) admin(storm peers.Service, script string) {
	_, stderr, exit := peers.Admin(s.t, storm.Manager, "--IceStormAdmin.TopicManager.Site="+harness.Service(s.Nodes...).Manager, script)
	if exit != 0 {
		s.t.Fatal(stderr)
	}
}

func (s *site) linkFromFloe(kind linkKind) *floetest.Node {
	n := floetest.NewNode(s.t, "sender", "--send-timeout", "10s")
	n.Start()
	n.WaitReady()
	n.Must("create", "source")
	n.Must("policy", "set", "source", "--durable")

	if kind == fromCluster {
		n.Must("clusters", "add", "site", s.Peers())
		n.Must("link", "source", "site/ice")
	} else {
		_, endpoints, _ := strings.Cut(harness.Service(s.Nodes...).Manager, ":")
		n.Must("link", "source", "IceStorm/ice", "--at", endpoints)
	}
	return n
}

// putReceiverFirst waits until the link has chosen a node, and makes that the site's first.
func (s *site) putReceiverFirst() {
	floetest.Eventually(s.t, floetest.Patience, func() error {
		for i, n := range s.Nodes {
			offered, err := harness.Metric(n, "floe_events_offered_total")
			if err == nil && offered >= enough {
				s.Nodes = slices.Concat(s.Nodes[i:], s.Nodes[:i])
				s.first = n
				return nil
			}
		}
		return errors.New("no node receives the link")
	})
}

var drainAdvice = regexp.MustCompile("`floe drain (\\w+)`")

// drainAsAdvised runs the drain that the sender's status names, if any, and reports whether it did.
func (s *site) drainAsAdvised(sender *floetest.Node) bool {
	match := drainAdvice.FindStringSubmatch(sender.Floe("status").Stdout)
	if match == nil {
		return false
	}
	s.Nodes[1].Floe("drain", match[1]) // it times out while the node has an event that it could not sync
	return true
}

// checkFlowAfter returns an error unless enough events with higher numbers have arrived.
func (w *worker) checkFlowAfter(topic string, last int) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	later := 0
	for number := range w.ids[topic] {
		if number > last {
			later++
		}
	}
	if later < 2*enough {
		return fmt.Errorf("%d events have arrived since the fault", later)
	}
	return nil
}
