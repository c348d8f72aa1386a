package client_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"floe/cluster"
	"floe/scripts/floetest/memnet"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// busyPublisher is a client of a site that has published enough to know its node.
type busyPublisher struct {
	*site
	client *client.Client
	sent   int
}

func startBusyPublisher(t *testing.T) *busyPublisher {
	p := &busyPublisher{site: startSite(t, cluster.LAN)}
	var addresses []string
	for _, m := range p.machines {
		addresses = append(addresses, m.address)
	}
	p.client = newClient(t, 0, addresses...)
	if _, err := p.client.Create(t.Context(), "A"); err != nil {
		t.Fatal(err)
	}
	p.mustPublish()
	return p
}

// publish returns how long the next event took, and how often the nodes have accepted it.
func (p *busyPublisher) publish() (took time.Duration, times int, err error) {
	p.sent++
	payload, began := fmt.Sprint(p.sent), time.Now()
	err = p.client.Publish(p.t.Context(), api.Publish{Topic: "A", Data: []byte(payload)})
	return time.Since(began), p.timesPublished(payload), err
}

func (p *busyPublisher) mustPublish() time.Duration {
	p.t.Helper()
	took, times, err := p.publish()
	if err != nil || times != 1 {
		p.t.Fatalf("event %d was accepted %d times: %v", p.sent, times, err)
	}
	return took
}

func TestEventNeedsNoHealthCheckWithinARoundTripOfTheLast(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const roundTrip = 2 * latency
		p := startBusyPublisher(t)
		for _, c := range []struct{ pause, want time.Duration }{
			{0, roundTrip}, {roundTrip - 1, roundTrip}, {roundTrip, 2 * roundTrip}, {0, roundTrip},
		} {
			time.Sleep(c.pause)
			if took := p.mustPublish(); took != c.want {
				t.Errorf("after a pause of %v, the event took %v, want %v", c.pause, took, c.want)
			}
		}
	})
}

func TestBusyPublisherPassesOverAFrozenNodeAndRepeatsNoEvent(t *testing.T) {
	memnet.Run(t, "frozen before the call", func(t *testing.T) {
		p := startBusyPublisher(t)
		defer p.machines[0].freeze()()
		time.Sleep(2 * latency)
		p.mustPublish()
		p.mustPublish()
	})

	memnet.Run(t, "frozen within the round trip", func(t *testing.T) {
		p := startBusyPublisher(t)
		thaw := p.machines[0].freeze()
		_, _, err := p.publish()
		if failed, ok := errors.AsType[*api.Error](err); !ok || failed.Kind != api.UnknownOutcome {
			t.Errorf("got %v, want an unknown outcome", err)
		}
		if took := p.mustPublish(); took > time.Second {
			t.Errorf("the next event took %v", took)
		}

		thaw()
		time.Sleep(time.Minute)
		if times := p.timesPublished("2"); times > 1 {
			t.Errorf("the event was accepted %d times", times)
		}
	})
}

func TestBusyPublisherLeavesANodeThatRefusesOrDrains(t *testing.T) {
	memnet.Run(t, "full disk", func(t *testing.T) {
		p := startBusyPublisher(t)
		p.machines[0].diskFull.Store(true)
		p.mustPublish()
	})

	memnet.Run(t, "drain", func(t *testing.T) {
		p := startBusyPublisher(t)
		drained := make(chan error, 1)
		go func() { drained <- p.machines[0].node.Drain(t.Context(), false, "test") }()
		for range 100 {
			p.mustPublish()
		}
		if err := <-drained; err != nil {
			t.Fatal(err)
		}

		p.machines[0].kill()
		p.mustPublish()
	})
}

func TestBusyPublisherLosesNothingWhenItsNodeStops(t *testing.T) {
	for phase := range 8 {
		memnet.Run(t, fmt.Sprint(phase), func(t *testing.T) {
			p := startBusyPublisher(t)
			stopped := make(chan error, 1)
			time.AfterFunc(time.Duration(phase)*latency/4, func() {
				m := p.machines[0]
				err := m.process.Load().server.Shutdown(t.Context())
				m.process.Load().port.Close()
				stopped <- err
			})
			for range 100 {
				p.mustPublish()
			}
			if err := <-stopped; err != nil {
				t.Error(err)
			}
		})
	}
}

func TestNodeWithoutARecentPublisherStopsAtOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := startBusyPublisher(t)
		time.Sleep(time.Second)
		if _, err := p.client.Topics(t.Context()); err != nil {
			t.Fatal(err)
		}

		began := time.Now()
		if err := p.machines[0].process.Load().server.Shutdown(t.Context()); err != nil || time.Since(began) > latency {
			t.Errorf("the stop took %v: %v", time.Since(began), err)
		}
	})
}
