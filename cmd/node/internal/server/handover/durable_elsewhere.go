package handover

import (
	"context"
	"slices"
	"time"

	"floe/cmd/node/internal/server/peercall"
)

// durableMethod calls a member's [Store.DurableSerials].
var durableMethod = peercall.Method[[]uint64, []uint64]{
	Name: "backlog.durable", Timeout: time.Second, DownTimeout: 50 * time.Millisecond,
}

// DurableElsewhere returns those of the serials whose receivers have a durable backlog on another member, and whether all
// members have responded.
func DurableElsewhere(ctx context.Context, peers peercall.Peers, serials []uint64) (held []uint64, complete bool) {
	var others []string
	for _, m := range peers.View().Members {
		if m.ID != peers.ID() {
			others = append(others, m.ID)
		}
	}

	replies, silent := durableMethod.Gather(ctx, peers, others, serials)
	for _, reply := range replies {
		held = append(held, reply...)
	}
	slices.Sort(held)
	return slices.Compact(held), len(silent) == 0
}
