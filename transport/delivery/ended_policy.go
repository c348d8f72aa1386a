package delivery

import (
	"context"
	"math"
	"time"
)

// coveredByPolicy returns the serials of the receivers for which another node may have durable events.
//
// The record of an ended policy expires by the wall clock, which also advances while the cluster is off, and can jump. So
// once it has expired, the other nodes are asked. One that has such events counts the policy's Keep in running time.
func (h *Hub) coveredByPolicy(ctx context.Context, receivers map[*Receiver]Failure) map[uint64]bool {
	v, now := h.cluster.View(), time.Now().UnixNano()
	covered := map[uint64]bool{}
	var expired []uint64
	for r := range receivers {
		switch {
		case !r.canBeDurable():
		case v.MayHaveDurableBacklog(r.name, r.serial, now):
			covered[r.serial] = true
		case v.MayHaveDurableBacklog(r.name, r.serial, math.MinInt64):
			expired = append(expired, r.serial)
		}
	}
	if h.config.DurableElsewhere == nil || len(expired) == 0 {
		return covered
	}

	held, complete := h.config.DurableElsewhere(ctx, expired)
	if !complete {
		held = expired
	}
	for _, serial := range held {
		covered[serial] = true
	}
	return covered
}
