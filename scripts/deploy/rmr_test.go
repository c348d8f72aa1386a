package deploy

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// streamType is the message type of an rmrStream. Each check adds a route for a further type.
const streamType int32 = 30000

// rmrStream is two simulated RMR applications beside the test. The sender routes numbered messages by its table,
// straight to the receiver, so no step may cost a message: only a wrong table would.
type rmrStream struct {
	sender, receiver *rmrapp.App
	// addRoute adds a route at the current route manager.
	addRoute func(mtype int32, endpoint string)
	lastType int32

	mu sync.Mutex
	// sent counts the messages, including refused ones, and checked those that earlier checks have covered.
	sent, checked int
	// copies counts the arrivals of each payload.
	copies map[string]int
}

func startApp(t *testing.T, config rmrapp.Config) *rmrapp.App {
	t.Helper()
	app, err := rmrapp.Start(config)
	must(t, err)
	t.Cleanup(app.Close)
	return app
}

// startRMRStream starts a receiver at host, adds its route, and sends to it until the test ends.
func startRMRStream(t *testing.T, sender *rmrapp.App, host string, addRoute func(int32, string)) *rmrStream {
	t.Helper()
	s := newRMRStream(t, host, addRoute)
	s.start(t, sender)
	return s
}

// newRMRStream starts the receiver and adds its route.
func newRMRStream(t *testing.T, host string, addRoute func(int32, string)) *rmrStream {
	t.Helper()
	s := &rmrStream{addRoute: addRoute, lastType: streamType, copies: map[string]int{}}
	s.receiver = startApp(t, rmrapp.Config{Listen: host + ":0", Handle: func(_ *rmrapp.App, m *rmrapp.Received) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.copies[string(m.Payload)]++
	}})
	addRoute(streamType, s.receiver.DataAddress())
	return s
}

func (s *rmrStream) start(t *testing.T, sender *rmrapp.App) {
	t.Helper()
	s.sender = sender
	s.awaitRoutes(t, "first table")
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		for tick := time.Tick(time.Second / eventsPerSecond); t.Context().Err() == nil; <-tick {
			s.send(t.Context(), streamType)
		}
	})
}

// send sends the next message and returns its number. If the sender refuses it, the next check finds it missing.
func (s *rmrStream) send(ctx context.Context, mtype int32) int {
	s.mu.Lock()
	s.sent++
	number := s.sent
	s.mu.Unlock()
	s.sender.Send(ctx, proto.Message{Type: mtype, SubID: proto.NoSubID, Payload: []byte(strconv.Itoa(number))})
	return number
}

// awaitRoutes waits until the sender has every route that the stream has added.
func (s *rmrStream) awaitRoutes(t *testing.T, step string) {
	t.Helper()
	eventually(t, func() error {
		for mtype := streamType; mtype <= s.lastType; mtype++ {
			if s.sender.Lookup(mtype, proto.NoSubID, "") == nil {
				return fmt.Errorf("%s: the sender has no route for type %d; tables: %v", step, mtype, s.sender.History())
			}
		}
		return nil
	})
}

// check adds a route and sends a message on it. That message and all earlier ones must arrive exactly once.
func (s *rmrStream) check(t *testing.T, step string) {
	t.Helper()
	s.lastType++
	s.addRoute(s.lastType, s.receiver.DataAddress())
	s.awaitRoutes(t, step)
	s.checkTraffic(t, step)
}

// checkTraffic is check without a new route.
func (s *rmrStream) checkTraffic(t *testing.T, step string) {
	t.Helper()
	last := s.send(t.Context(), s.lastType)
	eventually(t, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		for number := 1; number <= last; number++ {
			if got := s.copies[strconv.Itoa(number)]; got != 1 {
				return fmt.Errorf("%s: RMR message %d of %d arrived %d times; tables: %v",
					step, number, last, got, s.sender.History())
			}
		}
		t.Logf("%s: %d RMR messages arrived, each once", step, last-s.checked)
		s.checked = last
		return nil
	})
	must(t, rmrapp.Fleet{s.sender, s.receiver}.Faults())
}
