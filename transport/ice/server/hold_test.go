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
