package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// A node's wall clock jumps backwards and then forwards. Its event streams to other nodes, which carry only keepalives
// meanwhile, stay open, and the status warns.
func TestClockJumpsDoNotBreakEventStreams(t *testing.T) {
	t.Parallel()
	l := newLab(t, lab.Config{Nodes: 2, Binary: floetest.Binary(), Clocks: true})
	if !l.Clocks {
		needs.Missing(t, "root on amd64, to set the clock of a node")
	}
	for _, n := range l.Nodes {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	subscribed, moved := l.Nodes[0], l.Nodes[1]
	waitOutput(t, l, subscribed, "members --json", `"voter": true`, 2)
	here := newHostClient(t, moved)
	here.post(t, "/v1/topics", map[string]string{"name": "A"})
	events := listen(t, newHostClient(t, subscribed), "A")
	awaitEvent(t, here, events)
	waitOutput(t, l, subscribed, "status", "the clocks differ", 0)
	for _, offset := range []time.Duration{-time.Hour, -2 * time.Hour} {
		if err := moved.SetClock(offset); err != nil {
			t.Fatal(err)
		}
		time.Sleep(beyondStreamTimeout) // a broken stream would time out meanwhile
	}
	if err := moved.SetClock(time.Hour); err != nil {
		t.Fatal(err)
	}
	awaitEvent(t, here, events)
	waitOutput(t, l, subscribed, "status", "the clocks differ", 1)
	log, err := os.ReadFile(subscribed.Log())
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(log), "event stream from another node lost") {
		t.Errorf("a stream was lost:\n%s", log)
	}
}

// beyondStreamTimeout exceeds the 4 s after which a node closes an unresponsive stream.
const beyondStreamTimeout = 6 * time.Second

// listen subscribes over HTTP and returns the lines of the event stream.
func listen(t *testing.T, h *hostClient, topic string) <-chan string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, h.base+"/v1/events?topic="+topic, nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := h.http.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = answer.Body.Close() })
	if answer.StatusCode != http.StatusOK {
		t.Fatalf("subscribe = %s, want 200", answer.Status)
	}
	lines := make(chan string, 1000)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(answer.Body); s.Scan(); {
			lines <- s.Text()
		}
	}()
	return lines
}

// helloBase64 is the event payload "hello", as it is encoded in JSON.
const helloBase64 = "aGVsbG8="

// awaitEvent publishes until an event arrives: a stream takes a moment to open.
func awaitEvent(t *testing.T, h *hostClient, events <-chan string) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		if err := h.send("/v1/events", map[string]string{"topic": "A", "data": helloBase64}); err != nil {
			return err
		}
		select {
		case line := <-events:
			if strings.Contains(line, helloBase64) {
				return nil
			}
			return fmt.Errorf("got %q", line)
		case <-time.After(200 * time.Millisecond):
			return errors.New("no event")
		}
	})
}
