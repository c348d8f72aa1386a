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
