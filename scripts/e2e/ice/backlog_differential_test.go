package ice

import (
	"fmt"
	"strconv"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

func TestBurstsMatchIceStorm(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	for _, c := range []struct {
		name                string
		publisher           []string
		events, subscribers int
		mode                string
	}{
		{"oneway to 8 oneway", []string{"--mode", "oneway"}, 50_000, 8, "oneway"},
		{"oneway to ordered", []string{"--mode", "oneway"}, 50_000, 1, "ordered"},
		{"64 twoway in flight to ordered", []string{"--inflight", "64"}, 50_000, 1, "ordered"},
		{"batch to oneway", []string{"--mode", "batch"}, 150_000, 1, "oneway"},
		{"batch to batch on each transport", []string{"--mode", "batch"}, 20_000, 4, "batch"},
		{"batch to oneway on each transport", []string{"--mode", "batch"}, 12_000, 4, "oneway"},
		{"batch to twoway", []string{"--mode", "batch"}, 20_000, 1, "twoway"},
	} {
		t.Run(c.name, func(t *testing.T) {
			differential(t, func(t *testing.T, b broker) received {
				events := c.events
				if !needs.Soaking("long") {
					events /= 3
					if b.node == nil {
						events /= c.subscribers // IceStorm's fan-out would take most of the test's time
					}
				}
				all := subscriberSet{}
				for i := range c.subscribers {
					transport := "tcp"
					if c.subscribers == len(iceTransports) {
						transport = iceTransports[i]
					}
					all[fmt.Sprint(transport, i)] = b.subscribe(t, "--mode", c.mode, "--endpoints", transport+" -h 127.0.0.1",
						"--print", "summary", "--progress", "100", "--expect", strconv.Itoa(events))
				}
				args := append([]string{"--size", "256", "--count", strconv.Itoa(events)}, c.publisher...)
				publisher := peers.StartPublisher(t, b.Service, peers.CPP, "T", args...)
				got := received{}
				for name, s := range all {
					s.WaitWhilePrinting()
					sum := s.Summary("T")
					got[name] = fmt.Sprintf("%d missing, %d twice, %d gaps, %d out of order", events-sum.Count, sum.Dup, sum.Gaps, sum.Inversions)
				}
				if result := publisher.Result(); result.Errors > 0 || publisher.Wait() != 0 {
					t.Errorf("the publisher failed: %+v", result)
				}
				return got
			})
		})
	}
}

func TestLimitsMatchIceStorm(t *testing.T) {
	t.Parallel()
	const three, policy = "IceStorm.Send.QueueSizeMax=3", "IceStorm.Send.QueueSizeMaxPolicy="
	runConcurrently(t, map[string]func(*testing.T){
		"event of 20 MiB": func(t *testing.T) {
			differential(t, hugeEvent, "IceStorm.InstanceName=IceStorm", "Ice.MessageSizeMax=65536")
		},
		"DropEvents":       func(t *testing.T) { differential(t, fullQueueDrops, three, policy+"DropEvents") },
		"RemoveSubscriber": func(t *testing.T) { differential(t, fullQueueRemoves, three, policy+"RemoveSubscriber") },
	})
}

func hugeEvent(t *testing.T, b broker) received {
	all := subscriberSet{}
	for i, mode := range deliveryModes {
		all[mode] = b.subscribe(t, "--mode", mode, "--endpoints", iceTransports[i]+" -h 127.0.0.1")
	}
	b.publish(t, 1, "--size", strconv.Itoa(20<<20))
	return b.collect(t, all, 1)
}

// activateUntil activates a subscriber's adapter, and lists the events that it gets up to the given one.
func activateUntil(s *peers.Subscriber, last int) string {
	s.Send("activate")
	events := s.WaitEvents(1)
	for events[len(events)-1].Seq != last {
		events = s.WaitEvents(len(events) + 1)
	}
	return fmt.Sprint(seqs(events))
}

// Events that are being sent do not count against the queue's limit.
func fullQueueDrops(t *testing.T, b broker) received {
	all := subscriberSet{}
	for _, mode := range []string{"ordered", "twoway", "oneway"} {
		all[mode] = b.subscribe(t, "--mode", mode, "--hold")
	}
	b.publish(t, 10)
	got := received{}
	for mode, s := range all {
		got[mode] = activateUntil(s, 9)
	}
	if got["ordered"] != "[0 7 8 9]" {
		t.Errorf("the ordered subscriber got %s", got["ordered"])
	}
	return got
}

func fullQueueRemoves(t *testing.T, b broker) received {
	removed := b.subscribe(t, "--mode", "ordered", "--hold") // gets five events, one more than its queue allows
	b.publish(t, 1)
	fits := b.subscribe(t, "--mode", "ordered", "--hold")
	b.publish(t, 4, "--seq-start", "1")
	floetest.Eventually(t, floetest.Patience, func() error {
		if n := b.subscribed(t); n != 1 {
			return fmt.Errorf("%d subscribers, want 1", n)
		}
		return nil
	})
	return received{"fits": activateUntil(fits, 4), "removed": activateUntil(removed, 0)}
}
