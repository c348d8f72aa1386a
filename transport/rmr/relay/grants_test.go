package relay_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	grants "floe/topics/access"
	"floe/transport/rmr/relay"
)

func TestGrantChangesApplyToOpenConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var reported atomic.Uint64
		n := start(t, relay.Config{Denied: func(string, error) { reported.Add(1) }})
		n.load(t, "mse | 1 | -1 | topic:news")
		const who = "127.0.0.2/32"
		grant := func(topic string) fsm.Op {
			return fsm.SetGrant{Grant: grants.Grant{Who: who, Publish: []string{topic}}}
		}
		sender, trace := dialFrom(t, "127.0.0.2", n.rmr), n.Trace(relay.Filter{}, 100)
		defer trace.End()
		published, denied := 0, uint64(0)
		for _, step := range []struct {
			op        fsm.Op
			permitted bool
		}{{fsm.Barrier{}, true}, {grant("other"), false}, {grant("news"), true}, {grant("news.x"), false},
			{fsm.DropGrant{Who: who}, true}, {fsm.SetAccessDefault{Deny: true}, false}, {grant(">"), true}} {
			n.group.apply(step.op)
			write(t, sender, frame(t, text(1, "")))
			virtual.Wait()
			outcome := "delivered"
			if step.permitted {
				published++
			} else {
				outcome, denied = "dropped, 1 not_allowed", denied+1
			}
			traced, dropped := strings.Join(next(t, trace), "; "), n.Stats().Total.Dropped[relay.NotAllowed]
			if n.topics.count("news") != published || dropped != denied || reported.Load() != denied || !strings.HasSuffix(traced, outcome) {
				t.Fatalf("after %+v: %d published, %d dropped, %d reported; %s", step.op, n.topics.count("news"), dropped, reported.Load(), traced)
			}
		}
	})
}
