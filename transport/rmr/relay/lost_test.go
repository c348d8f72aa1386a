package relay_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/relay"
)

// A dropped message is logged with its type, MEID and source, at most once in 10 s per reason or dead endpoint.
func TestLostMessagesAreLogged(t *testing.T) { memnet.Test(t, testLostMessagesAreLogged) }

func testLostMessagesAreLogged(t *testing.T) {
	log := &syncBuffer{}
	n := start(t, relay.Config{Backoff: time.Millisecond, Log: hclog.New(&hclog.LoggerOptions{Output: log})})
	dead := freePort(t)
	n.load(t, "mse | 4 | -1 | %meid", "mse | 5 | -1 | topic:gone", "mse | 6 | -1 | "+dead)
	nc := dialFrom(t, "127.0.0.2", n.rmr)
	for range 3 {
		m := text(3, "?")
		m.Src = []byte("app1:4560")
		write(t, nc, frame(t, m))
		m.Type, m.MEID = 4, []byte("gnb1")
		write(t, nc, frame(t, m))
		for m.Type = 5; m.Type <= 6; m.Type++ {
			write(t, nc, frame(t, m))
		}
	}
	eventually(t, "all are counted", func() bool {
		s := n.Stats().Total.Dropped
		return s[relay.NoEntry] == 3 && s[relay.UnknownMEID] == 3 && s[relay.NoTopic] == 3 && s[relay.DeadEndpoint] == 3
	})
	said := log.String()
	for _, want := range []string{
		"message dropped, no route for its type: type=3 subid=-1 meid=\"\" source=app1:4560 peer=127.0.0.2:",
		"message dropped, its MEID has no owner: type=4 subid=-1 meid=gnb1 source=app1:4560 peer=127.0.0.2:",
		"message dropped, there is no such topic: type=5 subid=-1 meid=gnb1 source=app1:4560 topic=gone peer=127.0.0.2:",
		"message dropped, its endpoint can't be reached: type=6 subid=-1 meid=gnb1 source=app1:4560 endpoint=" + dead + " suppressed=0",
	} {
		if strings.Count(said, want) != 1 {
			t.Errorf("%q is there %d times:\n%s", want, strings.Count(said, want), said)
		}
	}
}
