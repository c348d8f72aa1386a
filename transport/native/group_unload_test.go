package native

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

// largeJob is the prefix of a payload.
var largeJob = strings.Repeat("x", 200_000)

const shortMemory = 4 << 20

// withShortMemory runs a test with its worker at either node. Half of n0's memory is in use.
func withShortMemory(t *testing.T, test func(t *testing.T, c *groupCluster, at int)) {
	for at, name := range []string{"same node", "other node"} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := startGroupClusterWithMemory(t, 2, 0, shortMemory)
				c.fillMemory(shortMemory / 2)
				test(t, c, at)
			})
		})
	}
}

// fillMemory gives another receiver at n0 an event in flight.
func (c *groupCluster) fillMemory(bytes int) {
	budget := c.nodes[0].queues
	var mu sync.Mutex
	q := budget.NewQueue(delivery.Limits{}, delivery.Owner{Lock: &mu, Changed: func() {}})
	mu.Lock()
	defer mu.Unlock()
	q.Offer(&delivery.Event{Tail: make([]byte, bytes)}, budget.Now())
	q.Take(nil, 1, 0)
}

func (c *groupCluster) wantNoJobInMemory() {
	c.t.Helper()
	virtual.Wait()
	if used, _ := c.nodes[0].queues.Memory(); used > shortMemory/2+int64(len(largeJob)) {
		c.t.Errorf("%d bytes are in memory", used)
	}
}

// failsOnce answers the first attempt of each large job with text, and acknowledges all else.
func failsOnce(text string) handler {
	failed := map[string]bool{}
	return func(_ context.Context, payload string, _ func()) string {
		if failed[payload] || !strings.HasPrefix(payload, largeJob) {
			return "+ACK"
		}
		failed[payload] = true
		return text
	}
}

func TestWorkerGetsAWindowThatExceedsTheMemory(t *testing.T) {
	withShortMemory(t, func(t *testing.T, c *groupCluster, at int) {
		const events = 30
		c.publish(0, largeJob, events)
		c.work(at, "orders", frozen)
		time.Sleep(10 * time.Second)
		c.wantReceived(events)
		c.wantNoJobInMemory()
	})
}

func TestDeferredEventsTakeNoMemoryAndAreRepeatedWhole(t *testing.T) {
	withShortMemory(t, func(t *testing.T, c *groupCluster, at int) {
		const events = 20
		c.work(at, "orders", failsOnce("-NAK 10m"))
		c.publish(0, largeJob, events)
		c.publish(0, "next", 5)
		time.Sleep(time.Minute)
		c.want(5, 0, 0)
		c.wantNoJobInMemory()

		time.Sleep(10 * time.Minute)
		c.want(5+events, 0, events)
		c.wantEmptyFlight(0)
	})
}

func TestEventThatHasLeftMemoryIsSetAsideWhole(t *testing.T) {
	withShortMemory(t, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", answers("+TERM"))
		c.publish(0, largeJob, 3)
		time.Sleep(time.Second)
		c.want(0, 3, 0)
		for _, payload := range numbers(3, largeJob+"%d") {
			c.with(func() {
				if !c.setAside[payload] {
					t.Errorf("event %s was not set aside", strings.TrimPrefix(payload, largeJob))
				}
			})
		}
	})
}

func TestRepeatThatIsCorruptOnDiskIsReportedAndTheOthersGoOn(t *testing.T) {
	withShortMemory(t, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", failsOnce("-NAK 1m"))
		c.publish(0, largeJob, 3)
		time.Sleep(time.Second)
		files, _ := filepath.Glob(filepath.Join(c.nodes[0].spool, "*"))
		for _, file := range files {
			data, _ := os.ReadFile(file) // some are directories
			if corrupt := bytes.Replace(data, []byte(largeJob+"1"), []byte(largeJob+"7"), 1); !bytes.Equal(corrupt, data) {
				if err := os.WriteFile(file, corrupt, 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}

		time.Sleep(2 * time.Minute)
		c.want(2, 0, 2)
		c.wantEmptyFlight(0)
		if got := c.findings(0); !strings.Contains(got, "lost") {
			t.Errorf("the findings are %s", got)
		}
	})
}

// The connection of this worker takes nothing for a while, so its events fill the memory a second time.
func TestEventsForAStalledWorkerWaitInTheSpool(t *testing.T) {
	withShortMemory(t, func(t *testing.T, c *groupCluster, at int) {
		const events = 40
		c.publish(0, largeJob, events)
		worker := connect(t, c.nodes[at].Native, "orders billing")
		time.Sleep(10 * time.Second)
		if used, limit := c.nodes[0].queues.Memory(); used > limit {
			t.Errorf("%d bytes are in memory, and the limit is %d", used, limit)
		}
		for i, got := range worker.receive(events) {
			if !strings.HasSuffix(got, fmt.Sprint("x", i)) {
				t.Fatalf("event %d is missing", i)
			}
		}
	})
}

func TestSenderLeavesTheGoroutineOfAConnectionOnlyIfItMayNeedTheDisk(t *testing.T) {
	withShortMemory(t, func(t *testing.T, c *groupCluster, at int) {
		want := func(when string, want bool) {
			t.Helper()
			virtual.Wait()
			if got := c.nodes[0].sender.Load().needsDisk(); got != want {
				t.Errorf("%s: got %t, want %t", when, got, want)
			}
		}
		c.work(at, "orders", answers("-NAK 1m"))
		c.publish(0, "small", 1)
		want("a repeat in memory", false)
		c.publish(0, largeJob, 1)
		want("a repeat on disk", true)

		c.nodes[0].sender.Load().flight.forgetAll()
		want("no repeat", false)
		c.fillMemory(shortMemory / 8 * 3)
		want("memory is nearly full", true)
	})
}

func TestGroupDropsNoMessageOfAnotherClientToMakeRoom(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupClusterWithMemory(t, 1, 0, shortMemory)
		c.publish(0, strings.Repeat("x", shortMemory), 1)
		time.Sleep(time.Minute)
		n := c.nodes[0].Native
		plain := connect(t, n, "plain")
		messages := numbers(10, largeJob+"%d")
		connect(t, n).send("plain", messages...)

		c.work(0, "orders", acksAfter(0))
		time.Sleep(time.Minute)
		c.want(1, 0, 0)
		plain.receive(len(messages))
	})
}
