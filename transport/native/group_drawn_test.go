package native

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

// drawnGroup is a cluster of three nodes with drawn settings.
type drawnGroup struct {
	*groupCluster
	random *rand.Rand
	retry  time.Duration
}

// forEachSeed runs a test with each of the policy's retry times in turn, and with a drawn prefetch and queue limits.
func forEachSeed(t *testing.T, seeds uint64, retries []time.Duration, test func(t *testing.T, c drawnGroup, seed uint64)) {
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := drawnGroup{random: rand.New(rand.NewPCG(seed, 0)), retry: retries[int(seed)%len(retries)]}
				c.groupCluster = startGroupCluster(t, 3, c.retry)
				prefetch := oneOf(c.random, 0, 0, 1, 8)
				limits := oneOf(c.random, delivery.Limits{}, delivery.Limits{Events: 5}, delivery.Limits{Bytes: 1000})
				t.Logf("--retry %v, --prefetch %d, queue limits %+v", c.retry, prefetch, limits)
				c.setPrefetch(prefetch)
				for _, n := range c.nodes {
					n.SetQueue(limits.Events, limits.Bytes)
				}
				test(t, c, seed)
			})
		})
	}
}

func oneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

func (c drawnGroup) addWorker(handle handler) *testWorker {
	return c.work(c.random.IntN(3), oneOf(c.random, "orders", "*", ">"), handle)
}

func (c drawnGroup) drawNak() string {
	return oneOf(c.random, "-NAK", "-NAK", "-NAK 300ms", `-NAK {"delay": 7000000000}`)
}

func (c drawnGroup) backlog() (events int) {
	for _, n := range c.nodes {
		waiting, inFlight := n.hub.Backlog()
		events += waiting + inFlight
	}
	return events
}

// wantAllSettled waits until the nodes keep nothing, and checks that each published event was acknowledged or set aside.
func (c drawnGroup) wantAllSettled(published int) {
	c.t.Helper()
	for began := time.Now(); c.backlog() > 0 && time.Since(began) < 20*time.Minute; {
		time.Sleep(5 * time.Second)
	}
	virtual.Wait()
	c.with(func() {
		for payload := range c.received {
			if !c.acked[payload] && !c.setAside[payload] {
				c.t.Errorf("event %s was neither acknowledged nor set aside", payload)
			}
		}
		if len(c.received) != published {
			c.t.Errorf("%d of %d events arrived", len(c.received), published)
		}
	})
	for i, n := range c.nodes {
		c.wantEmptyFlight(i)
		waiting, inFlight := n.hub.Backlog()
		if waiting+inFlight != 0 || len(n.attempts.byToken) != 0 {
			c.t.Errorf("node %d still has %d events and %d attempts", i, waiting+inFlight, len(n.attempts.byToken))
		}
	}
}

// Nothing is repeated without a fault, either.
func TestDrawnWorkersGetEveryEvent(t *testing.T) {
	forEachSeed(t, 30, []time.Duration{0, 5 * time.Second}, func(t *testing.T, c drawnGroup, seed uint64) {
		nak := c.drawNak()
		kinds := []struct {
			name   string
			faulty bool
			handle handler
		}{
			{"fast", false, acksAfter(time.Millisecond)},
			{"slow", false, acksAfter(3 * time.Second)},
			{"draining", false, acksAfter(3 * time.Second)},
			{"dead", true, acksAfter(100 * time.Millisecond)},
			{"frozen", true, frozen},
			{"broken", true, answers(nak)},
			{"refusing", true, func(_ context.Context, payload string, _ func()) string {
				if answer, refuses := map[byte]string{'3': nak, '5': "", '7': "+TERM"}[payload[len(payload)-1]]; refuses {
					return answer
				}
				return "+ACK"
			}},
		}
		if seed%3 == 0 {
			kinds = kinds[:3]
		}
		var faulty []*testWorker
		published := 0
		for step := range 6 {
			kind := oneOf(c.random, kinds...)
			t.Log("a worker that is", kind.name)
			w := c.addWorker(kind.handle)
			if kind.faulty {
				faulty = append(faulty, w)
			}
			events := 1 + c.random.IntN(150)
			c.publish(c.random.IntN(3), fmt.Sprint(step, "-"), events)
			published += events
			time.Sleep(time.Duration(c.random.IntN(40_000)) * time.Millisecond)
			switch kind.name {
			case "dead":
				w.kill()
			case "draining":
				w.client.UnsubscribeAll()
			}
		}
		for _, w := range faulty {
			w.kill()
		}
		c.addWorker(acksAfter(0))
		c.wantAllSettled(published)
		if faulty == nil {
			c.want(published, 0, 0)
		}
	})
}

func TestDrawnRefusalsDelayNoGoodEvent(t *testing.T) {
	forEachSeed(t, 16, []time.Duration{0, 5 * time.Second}, func(t *testing.T, c drawnGroup, _ uint64) {
		for range 1 + c.random.IntN(4) {
			c.addWorker(refusesBad(oneOf(c.random, c.drawNak(), c.drawNak(), c.drawNak(), "+TERM"), 0))
		}
		time.Sleep(time.Second)
		good := map[string]time.Time{}
		for step := range 10 {
			node := c.random.IntN(3)
			c.publish(node, fmt.Sprint("bad", step, "-"), c.random.IntN(oneOf(c.random, 2, 10, 40)))
			prefix, events := fmt.Sprint(step, "-"), 1+c.random.IntN(30)
			c.publish(node, prefix, events)
			for _, payload := range numbers(events, prefix+"%d") {
				good[payload] = time.Now()
			}
			time.Sleep(time.Duration(100+c.random.IntN(3000)) * time.Millisecond)
		}
		// A node's first event also waits for the streams that carry the answers.
		if late := c.countLate(good, 10*time.Millisecond); late > 0 {
			t.Errorf("%d of %d good events have waited", late, len(good))
		}
	})
}

func TestDrawnOutageSetsAtMostOneEventAsidePerRetry(t *testing.T) {
	retries := []time.Duration{time.Second, 5 * time.Second, 20 * time.Second}
	forEachSeed(t, 15, retries, func(t *testing.T, c drawnGroup, _ uint64) {
		begin := time.Now().Add(time.Duration(c.random.IntN(10_000)) * time.Millisecond)
		outage := time.Duration(c.random.IntN(200_000)) * time.Millisecond
		answer := oneOf(c.random, c.drawNak(), c.drawNak(), "")
		for range 1 + c.random.IntN(4) {
			c.addWorker(func(context.Context, string, func()) string {
				if since := time.Since(begin); since >= 0 && since < outage {
					return answer
				}
				return "+ACK"
			})
		}
		node, published := c.random.IntN(3), 0
		for step := 0; time.Since(begin) < outage+10*time.Second; step++ {
			events := 1 + c.random.IntN(5)
			c.publish(node, fmt.Sprint(step, "-"), events)
			published += events
			time.Sleep(time.Duration(c.random.IntN(10_000)) * time.Millisecond)
		}
		c.wantAllSettled(published)
		limit := int(outage / c.retry)
		if !strings.HasPrefix(answer, "-NAK") {
			limit = 0
		}
		c.with(func() {
			if len(c.setAside) > limit {
				t.Errorf("answering %q for %v has set %d events aside", answer, outage, len(c.setAside))
			}
		})
	})
}
