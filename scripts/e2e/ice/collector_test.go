package ice

import (
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// collector is an in-process Ice subscriber that counts how often each of icepeer's events arrives, so that tests can
// detect losses and duplicates.
type collector struct {
	server *ice.Server

	mu    sync.Mutex
	times map[uint32]int
}

// collect subscribes a collector to a topic and waits until every node has the subscription. The collector runs until
// the test ends.
func collect(t testing.TB, c *floetest.Cluster, topic string) *collector {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	events := &collector{times: map[uint32]int{}}
	events.server = ice.Serve(l, events.record)
	t.Cleanup(events.server.Close)
	at := events.server.Endpoint()
	call(t, harness.Service(c.Nodes...), "subscribe", topic, "collector -o:"+at.String(), "retryCount=-1")
	for _, n := range c.Nodes {
		floetest.Eventually(t, floetest.Patience, func() error {
			known, err := subscribersOf(n, topic)
			if err == nil && !slices.Contains(known, "collector") {
				err = fmt.Errorf("%s: subscribers %q", n.ID, known)
			}
			return err
		})
	}
	return events
}

// record counts an event by its sequence number, which follows an 8-byte timestamp. See scripts/peers/cpp/event.h.
func (c *collector) record(r *proto.Request) {
	d, err := proto.OpenEncapsulation(r.Encaps)
	if err != nil {
		return
	}
	body := d.Bytes()
	if d.Err() != nil || len(body) < 16 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.times[binary.LittleEndian.Uint32(body[8:])]++
}

// count returns the number of distinct events and the number of duplicates.
func (c *collector) count() (events, duplicates int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.times {
		events, duplicates = events+1, duplicates+n-1
	}
	return events, duplicates
}

// waitMore waits until n more distinct events have arrived.
func (c *collector) waitMore(t testing.TB, n int) {
	t.Helper()
	start, _ := c.count()
	c.waitFor(t, start+n)
}

// waitFor waits until n distinct events have arrived in total.
func (c *collector) waitFor(t testing.TB, n int) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		if got, duplicates := c.count(); got < n {
			return fmt.Errorf("%d of %d events arrived, %d duplicates", got, n, duplicates)
		}
		return nil
	})
}
