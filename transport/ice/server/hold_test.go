package server

import (
	"context"
	"fmt"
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
