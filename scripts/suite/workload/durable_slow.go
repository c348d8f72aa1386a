package workload

import (
	"context"
	"time"

	"floe/transport/http/api"
)

// A slow subscriber also takes the events of two side topics, on the same connections. They are not checked, but the
// events of the durable topic have to wait behind them.
var sideTopics = []string{durableTopic + "-side1", durableTopic + "-side2"}

const (
	sideBurst      = 150 // events for each topic, which is more than floe has in flight
	sideBurstEvery = 150 * time.Second
	sideEventTime  = 250 * time.Millisecond
)

func (s *durableSubscriber) topics() []string {
	if s.habit == lags {
		return append([]string{durableTopic}, sideTopics...)
	}
	return []string{durableTopic}
}

func (s *durableSubscriber) handleSideEvent() {
	if !s.workload.released.Load() {
		time.Sleep(sideEventTime)
	}
}

// publishSideBursts uses the nodes in turn, until ctx is done. A fault ends a burst.
func publishSideBursts(ctx context.Context, nodes []Node) {
	for turn := 0; ctx.Err() == nil; turn++ {
		sleep(ctx, sideBurstEvery)
		c := newClient(nodes[turn%len(nodes)])
		for i := range sideBurst * len(sideTopics) {
			if c.Publish(ctx, api.Publish{Topic: sideTopics[i%len(sideTopics)], Text: "side"}) != nil {
				break
			}
		}
		c.Close()
	}
}
