package memory

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/transport/ice/proto"
)

const (
	// A large event has this many structs of one byte, and eight times as many bytes of JSON.
	structsPerEvent = 1_000_000
	jsonBytes       = len(`{"all":[]}`) + structsPerEvent*len(`{"b":0},`) - 1
	largeEvents     = 24
	jsonSubscribers = 20
	// rawDelay is how long a raw subscriber may wait for an event. A conversion for each subscriber takes many times as long.
	rawDelay = 250 * time.Millisecond
)

// Of the subscribers, a quarter stops reading, each within another event. The others read at different speeds.
func TestJSONSubscribersOfLargeEventsStayWithinThePlanAndDelayNoOther(t *testing.T) {
	n, _ := newLimitedNode(t, 256*mib, "--nats", ":4222")
	n.Start()
	n.WaitReady()
	n.Must("create", "large")
	n.Must("slice", "load", "--yes", harness.TempFile(t, "module M { struct S { byte b; } sequence<S> All; interface I { void set(All all); } }"))
	address := net.JoinHostPort(n.IP, "4222")

	var reading sync.WaitGroup
	for i := range jsonSubscribers {
		events, pause := largeEvents, time.Duration(i%5)*100*time.Microsecond
		if i%4 == 0 {
			events = i / 4
		}
		var next func() (int, error)
		if i%3 == 0 {
			next = followJSON(t, n, pause)
		} else {
			next = subscribeJSON(t, address, pause)
		}
		reading.Go(func() {
			for event := range events {
				if size, err := next(); size < jsonBytes || err != nil {
					t.Errorf("subscriber %d: event %d has %d bytes, want %d: %v", i, event, size, jsonBytes, err)
					return
				}
			}
		})
	}

	conn, err := nats.Connect(address, nats.NoReconnect(), nats.Timeout(floetest.Patience))
	check(t, err)
	defer conn.Close()
	raw, err := conn.SubscribeSync("large")
	check(t, err)
	check(t, conn.Flush())

	var slowest time.Duration
	for event := range largeEvents {
		began := time.Now()
		check(t, conn.PublishMsg(largeCall(event)))
		_, err := raw.NextMsg(floetest.Patience)
		check(t, err)
		slowest = max(slowest, time.Since(began))
		time.Sleep(100 * time.Millisecond) // the rate of events
	}
	reading.Wait()

	planned := plannedMemory(t, load{topics: 1, subscribers: jsonSubscribers + 1, publishers: 1, largeJSON: jsonSubscribers,
		queueMemory: largeEvents * structsPerEvent}) // the frozen subscribers share their backlog
	t.Logf("peak %d MiB of %d planned; the raw subscriber has waited for at most %v", n.PeakRSS()/mib, planned/mib, slowest)
	if n.PeakRSS() > planned {
		t.Error("the node took more memory than the production guide plans")
	}
	if slowest > rawDelay {
		t.Errorf("the raw subscriber has waited for %v, want at most %v", slowest, rawDelay)
	}
}

// largeCall returns an event that differs from the others.
func largeCall(number int) *nats.Msg {
	structs := make([]byte, structsPerEvent)
	structs[number] = 1
	encaps, start := proto.BeginEncapsulation(nil, proto.Encoding11)

	m := nats.NewMsg("large")
	m.Header.Set("Floe-Operation", "set")
	m.Header.Set("Floe-Encapsulation", "true")
	m.Data = proto.EndEncapsulation(proto.AppendString(encaps, structs), start)
	return m
}

// pausingReader pauses before each read.
type pausingReader struct {
	io.Reader
	pause time.Duration
}

func (r pausingReader) Read(b []byte) (int, error) {
	time.Sleep(r.pause)
	return r.Reader.Read(b)
}

// dialAndSend returns a connection's input, up to and including the first line that contains confirmation.
func dialAndSend(t *testing.T, address, text, confirmation string, pause time.Duration) *bufio.Reader {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	check(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	check(t, nc.SetDeadline(time.Now().Add(5*time.Minute)))
	_, err = io.WriteString(nc, text)
	check(t, err)

	in := bufio.NewReaderSize(pausingReader{nc, pause}, 64<<10)
	for line := ""; !strings.Contains(line, confirmation); {
		line, err = in.ReadString('\n')
		check(t, err)
	}
	return in
}

// subscribeJSON returns a function that reads the next event of a NATS subscription, and returns the size of its payload.
// A library would read ahead.
func subscribeJSON(t *testing.T, address string, pause time.Duration) func() (int, error) {
	in := dialAndSend(t, address, "CONNECT {\"verbose\":false,\"headers\":true}\r\nSUB $FLOE.JSON.large 1\r\nPING\r\n", "PONG", pause)
	return func() (int, error) {
		line, err := in.ReadString('\n')
		fields := strings.Fields(line)
		if err != nil || len(fields) != 5 {
			return 0, fmt.Errorf("got %.100q: %w", line, err)
		}
		header, _ := strconv.Atoi(fields[3])
		size, _ := strconv.Atoi(fields[4])
		_, err = in.Discard(size + len("\r\n"))
		return size - header, err
	}
}

// followJSON is like subscribeJSON for an event stream. The size is that of the line.
func followJSON(t *testing.T, n *floetest.Node, pause time.Duration) func() (int, error) {
	in := dialAndSend(t, n.HTTP(), "GET /v1/events?topic=large&args=true HTTP/1.0\r\nHost: "+n.HTTP()+"\r\n\r\n", "subscribed", pause)
	return func() (size int, _ error) {
		for {
			piece, err := in.ReadSlice('\n')
			size += len(piece)
			isHeartbeat := size == len(piece) && bytes.Equal(piece, []byte("{}\n"))
			switch {
			case isHeartbeat:
				size = 0
			case err != bufio.ErrBufferFull:
				return size, err
			}
		}
	}
}
