package native

import (
	"fmt"
	"math"
	"testing"

	"floe/cluster/wake"
	"floe/transport/delivery"
)

// BenchmarkSubjectsInTurn measures one message of a read of 200, from Publish to its subscribers' Take.
func BenchmarkSubjectsInTurn(b *testing.B) {
	for _, load := range []struct{ subjects, subscribers int }{{1, 1}, {16, 1}, {100_000, 1}, {16, 8}} {
		b.Run(fmt.Sprintf("subjects=%d/subscribers=%d", load.subjects, load.subscribers), func(b *testing.B) {
			names := numbers(load.subjects, "bench.%d")
			g := newGroup(b, names[:min(len(names), 1000)]...)
			n := New(Config{Cluster: g, Hub: delivery.New(delivery.Config{Cluster: g})})
			var subjects [][]byte
			for _, name := range names {
				subjects = append(subjects, []byte(name))
			}
			var subscribers []*Client
			for range load.subscribers {
				c := n.Connect("", signalWriter{wake.NewSignal()})
				if err := c.Subscribe("1", "bench.>", ""); err != nil {
					b.Fatal(err)
				}
				subscribers = append(subscribers, c)
			}
			from, m := n.Connect("", signalWriter{wake.NewSignal()}), &Msg{Data: make([]byte, 256)}
			var taken []Delivery
			for i := 0; b.Loop(); i++ {
				from.Publish(subjects[i%len(subjects)], m)
				if i%200 > 0 {
					continue
				}
				from.Flush()
				for _, c := range subscribers {
					taken = c.Take(taken[:0], math.MaxUint64)
					c.Take(nil, math.MaxUint64)
				}
			}
		})
	}
}
