package native

import (
	"math"
	"testing"

	"floe/scripts/floetest/virtual"
)

func TestAcknowledgeFirstCommitsWhatTheWorkerHasPublished(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		worker, observer := connect(t, c.nodes[0].Native, "orders billing"), connect(t, c.nodes[0].Native, "results")
		c.publish(0, "order", 1)
		virtual.Wait()
		var event Msg
		worker.Take(nil, math.MaxUint64)[0].Next(&event)

		worker.Publish([]byte("results"), &Msg{Data: []byte("done")})
		worker.Acknowledge(event.Reply, Msg{Data: []byte("+ACK")})
		observer.expect("0 results done")
	})
}

func TestQueueLimitsDropNoEventOfAGroup(t *testing.T) {
	const events, limit = 200, 16
	for name, workerNode := range map[string]int{"on the same node": 0, "on another node": 1} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := startGroupCluster(t, 2, 0)
				n := c.nodes[workerNode].Native
				n.SetQueue(limit, 0)
				worker, plain := connect(t, n, "orders billing"), connect(t, n, "orders")
				c.publish(0, "order", events)
				virtual.Wait()
				n.SetQueue(limit, 1<<10) // a reload of the settings
				if got := len(worker.receive(0)); got != events {
					t.Errorf("the worker got %d of %d events", got, events)
				}
				if got := len(plain.receive(0)); got > limit {
					t.Errorf("the plain subscriber got %d events, with a limit of %d", got, limit)
				}
			})
		})
	}
}
