package cluster

import (
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/ice"
)

// Each port gets 3,000 connections with garbage, as fast as possible. An existing client keeps working, memory stays
// flat, and the log stays short.
func TestGarbageFloodDoesNotAffectClients(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	b := startNodeWithClient(t)
	var flood sync.WaitGroup
	var made atomic.Int64
	at := listeners(b.n)
	const workers, each = 4, 750
	for _, address := range at {
		for range workers {
			flood.Go(func() {
				for range each {
					if sendGarbage(address) {
						made.Add(1)
					}
				}
			})
		}
	}
	over := make(chan struct{})
	go func() {
		defer close(over)
		flood.Wait()
	}()
	served := 0
	for running := true; running; served++ {
		b.publish(t)
		select {
		case <-over:
			running = false
		default:
		}
	}
	t.Logf("%d connections with garbage; %d calls of a client meanwhile", made.Load(), served)
	if all := len(at) * workers * each; made.Load() < int64(all*8/9) {
		t.Errorf("only %d of %d connections were made", made.Load(), all)
	}
	b.checkHealthy(t, 60*mb)
	// Each listener may log one line per 10 s.
	if lines, few := strings.Count(b.n.Log(), "\n"), 100+2*len(at)*int(b.n.Since()/(10*time.Second)); lines > few {
		t.Errorf("%d lines in the log:\n%s", lines, b.n.Tail())
	}
	waitDescriptorsReleased(t, b.n)
	b.waitMemoryReleased(t, 30*mb)
}

// sendGarbage connects, sends garbage and waits for the connection to close. It reports whether it could connect.
func sendGarbage(address string) bool {
	conn, err := net.DialTimeout("tcp", address, floetest.Patience)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second)) // fails only on a closed connection
	_, _ = io.WriteString(conn, garbage[:200])             // the server may close before everything is written
	_, _ = io.Copy(io.Discard, conn)
	return true
}

// BenchmarkBesideFlood measures a client's call latency with and without 2000 slow connections, which are spread over
// the ports. Half of them are idle, and half send a byte now and then. floe guarantees that they at most double the
// 99th percentile (the metric p99-ratio).
func BenchmarkBesideFlood(b *testing.B) {
	n := floetest.StartNode(b, "n1")
	conn, err := ice.Dial(n.Ice(), 5*time.Second)
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	var quiet, beside []time.Duration
	const each = 2000
	for b.Loop() {
		quiet = append(quiet, pings(b, conn, each)...)
		end := trickle(b, map[string]string{n.Peer(): garbage, n.Ice(): icePingRequest(), n.HTTP(): "GET /v1/status HTTP/1.1\r\nX-Slow: " + strings.Repeat("x", 1000)}, 2000)
		beside = append(beside, pings(b, conn, each)...)
		end()
	}
	p99 := func(of []time.Duration) float64 {
		slices.Sort(of)
		return float64(of[len(of)*99/100].Microseconds())
	}
	b.ReportMetric(p99(quiet), "p99-quiet-µs")
	b.ReportMetric(p99(beside), "p99-beside-µs")
	b.ReportMetric(p99(beside)/p99(quiet), "p99-ratio")
}

func pings(b *testing.B, conn *ice.Conn, count int) []time.Duration {
	took := make([]time.Duration, count)
	for i := range took {
		start := time.Now()
		if err := conn.Ping(10 * time.Second); err != nil {
			b.Fatal(err)
		}
		took[i] = time.Since(start)
		<-time.After(time.Duration(rand.IntN(1000)) * time.Microsecond) // pace the client
	}
	return took
}

// trickle opens count connections, half of which send a byte every 2 s until end is called. It reopens those that the
// node closes.
func trickle(b *testing.B, messages map[string]string, count int) (end func()) {
	over := make(chan struct{})
	addresses := slices.Sorted(maps.Keys(messages))
	var all sync.WaitGroup
	var open sync.WaitGroup
	for i := range count {
		open.Add(1)
		all.Go(func() {
			first, address := true, addresses[i%len(addresses)]
			for {
				c, err := net.DialTimeout("tcp", address, 10*time.Second)
				if first {
					open.Done()
					first = false
				}
				if err == nil && !drip(c, messages[address], i%2 == 0, over) {
					return
				}
				select {
				case <-over:
					return
				case <-time.After(100 * time.Millisecond):
				}
			}
		})
	}
	open.Wait()
	return func() {
		close(over)
		all.Wait()
	}
}

// drip keeps a connection open, and sends message one byte at a time if talks is set. It returns true if the connection
// breaks, and false once the over channel is closed.
func drip(c net.Conn, message string, talks bool, over <-chan struct{}) bool {
	defer c.Close()
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()
	for i := 0; ; i++ {
		select {
		case <-over:
			return false
		case <-tick.C:
		}
		if !talks {
			continue
		}
		if _, err := c.Write([]byte(message[i%len(message):][:1])); err != nil {
			return true
		}
	}
}
