package nats

import (
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/native"
)

// countedWriter is the connection of a subscriber. It counts how it is told to write.
type countedWriter struct{ flushed, woken *atomic.Int64 }

func (w countedWriter) Flush() { w.flushed.Add(1) }
func (w countedWriter) Wake()  { w.woken.Add(1) }

func TestPublisherWritesToManySubscribersItselfUnlessMoreInputWaits(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const subscribers = 100
		n := start(t, 0)
		w := countedWriter{new(atomic.Int64), new(atomic.Int64)}
		var clients []*native.Client
		for range subscribers {
			c := n.server.config.Native.Connect("subscriber", w)
			defer c.Close()
			if err := c.Subscribe("1", "a", ""); err != nil {
				t.Fatal(err)
			}
			c.Flush()
			clients = append(clients, c)
		}

		publisher := n.connect("")
		publish := func(messages int) (flushed, woken int64) {
			publisher.talk(strings.Repeat("PUB a 1|x|", messages)+"PING|", "PONG|")
			for _, c := range clients {
				for len(c.Take(nil, math.MaxUint64)) > 0 {
				}
			}
			return w.flushed.Swap(0), w.woken.Swap(0)
		}

		if flushed, woken := publish(1000); flushed == 0 || woken < subscribers/2 {
			t.Errorf("a flood: %d flushed and %d woken, want most woken", flushed, woken)
		}
		if flushed, woken := publish(1); flushed != subscribers || woken != 0 {
			t.Errorf("a single message: %d flushed and %d woken, want all flushed", flushed, woken)
		}
	})
}

func TestFloodReachesManyConnectionsInOrder(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		var subscribers []*client
		for range 40 {
			c := n.connect("")
			c.talk("SUB a 1|PING|", "PONG|")
			subscribers = append(subscribers, c)
		}

		var sent, want strings.Builder
		for i := range 3000 {
			fmt.Fprintf(&sent, "PUB a 4|%04d|", i)
			fmt.Fprintf(&want, "MSG a 1 4|%04d|", i)
		}
		n.connect("").talk(sent.String()+"PING|", "PONG|")

		for _, c := range subscribers {
			c.talk("PING|", want.String()+"PONG|")
		}
	})
}
