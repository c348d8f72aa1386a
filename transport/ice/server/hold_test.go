package server

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

func TestHeldConnectionGetsHeartbeatsUntilItIsServedOrClosed(t *testing.T) {
	for serve, want := range map[bool]proto.MessageType{true: proto.MessageReply, false: proto.MessageCloseConnection} {
		memnet.Run(t, fmt.Sprint(serve), func(t *testing.T) {
			verdict := make(chan bool)
			p := start(t, Config{Heartbeat: time.Second, Hold: func(context.Context) bool { return <-verdict }}, Transport{}).dial(t)
			p.send(call(1, "x", "ice_ping", 0, nil))
			p.want(proto.MessageValidateConnection)
			verdict <- serve
			p.want(want)
		})
	}
}

func TestOnewayRequestsOfAHeldConnectionAreCountedEvenIfItsClientHasGone(t *testing.T) {
	for _, gone := range []bool{false, true} {
		memnet.Run(t, fmt.Sprint(gone), func(t *testing.T) {
			verdict, dropped := make(chan bool), make(chan int, 1)
			p := start(t, Config{
				Heartbeat:   time.Second,
				Hold:        func(context.Context) bool { return <-verdict },
				HeldDropped: func(events int) { dropped <- events },
			}, Transport{}).dial(t)
			for _, id := range []int32{0, 1, 0} {
				p.send(call(id, "x", "event", 0, nil))
			}
			if gone {
				p.Close()
			}
			time.Sleep(5 * time.Second)
			verdict <- false
			select {
			case got := <-dropped:
				if got != 2 {
					t.Errorf("counted %d events, want 2", got)
				}
			case <-time.After(time.Minute):
				t.Error("no event was counted")
			}
		})
	}
}

func TestOnewayRequestsOfARefusedClientRunInOrderOnlyIfTheNodeStarts(t *testing.T) {
	for starts, want := range map[bool][]string{true: {"first", "second"}, false: {"dropped 2"}} {
		memnet.Run(t, fmt.Sprint(starts), func(t *testing.T) {
			verdict, seen := make(chan bool), make(chan string, 4)
			p := start(t, Config{
				Hold:        func(context.Context) bool { return <-verdict },
				AwaitStart:  func(context.Context, int) bool { return <-verdict },
				HeldDropped: func(events int) { seen <- fmt.Sprint("dropped ", events) },
				Allow: func(r *Request, _ Servant) error {
					seen <- string(r.Operation)
					return nil
				},
			}, Transport{}).dial(t)
			p.send(call(0, "sink", "first", 0, nil))
			p.send(call(1, "sink", "twoway", 0, nil))
			p.send(call(0, "sink", "second", 0, nil))
			verdict <- false
			p.want(proto.MessageCloseConnection)
			p.Close()
			time.Sleep(time.Hour)
			if len(seen) > 0 {
				t.Errorf("before the start: %s", <-seen)
			}
			verdict <- starts
			time.Sleep(time.Second)
			var got []string
			for len(seen) > 0 {
				got = append(got, <-seen)
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestConnectionsShareOneLimitForKeptEvents(t *testing.T) {
	var used atomic.Int64
	used.Store(keptBytesMax - 1500)
	first, second := keptEvents{serverBytes: &used}, keptEvents{serverBytes: &used}
	body := make([]byte, 1000)
	first.add(proto.Header{}, body, 1)
	second.add(proto.Header{}, body, 2)
	first.release()
	second.add(proto.Header{}, body, 3)
	if first.events != 1 || second.dropped != 2 || second.events != 3 {
		t.Errorf("kept %d and %d, dropped %d", first.events, second.events, second.dropped)
	}
}

func TestRefusedClientIsDisconnectedAndItsCompleteEventsAreKeptWhileThereIsRoom(t *testing.T) {
	event, twoway := call(0, "sink", "event", 0, nil), call(1, "sink", "twoway", 0, nil)
	size := int64(len(event) - proto.HeaderSize + keptOverhead)
	head, tail := event[:proto.HeaderSize+2], event[proto.HeaderSize+2:]
	for name, c := range map[string]struct {
		writes [][]byte
		room   int64
		want   []string
	}{
		"no event":         {[][]byte{twoway}, size, nil},
		"after a twoway":   {[][]byte{twoway, event, event}, 2 * size, []string{"kept 2", "event", "event"}},
		"a byte too large": {[][]byte{event, event}, 2*size - 1, []string{"dropped 1", "kept 1", "event"}},
		"in pieces":        {[][]byte{head, tail, head}, 2 * size, []string{"kept 1", "event"}},
		"invalid header":   {[][]byte{event, make([]byte, proto.HeaderSize)}, 2 * size, []string{"kept 1", "event"}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			started, seen := make(chan struct{}), make(chan string, 8)
			h := start(t, Config{
				Heartbeat: time.Second, CloseTimeout: 10 * time.Second,
				Hold: func(context.Context) bool { return false },
				AwaitStart: func(_ context.Context, events int) bool {
					seen <- fmt.Sprint("kept ", events)
					select {
					case <-started:
						return true
					case <-t.Context().Done():
						return false
					}
				},
				HeldDropped: func(events int) { seen <- fmt.Sprint("dropped ", events) },
				Allow: func(r *Request, _ Servant) error {
					seen <- string(r.Operation)
					return nil
				},
			}, Transport{})
			h.keptBytes.Store(keptBytesMax - c.room)
			p := h.dial(t)
			p.want(proto.MessageCloseConnection)
			for _, b := range c.writes {
				p.send(b)
				time.Sleep(time.Second)
			}
			p.wantClosed()
			close(started)
			time.Sleep(time.Second)
			var got []string
			for len(seen) > 0 {
				got = append(got, <-seen)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if room := keptBytesMax - h.keptBytes.Load(); room != c.room {
				t.Errorf("room after the start = %d bytes, want %d", room, c.room)
			}
		})
	}
}
