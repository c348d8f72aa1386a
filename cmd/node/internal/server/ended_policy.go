package server

import (
	"context"

	"floe/cmd/node/internal/server/handover"
)

// DurableElsewhere lets the hub ask the other members before it removes a receiver whose durable policy has ended.
func (o openers) DurableElsewhere(ctx context.Context, serials []uint64) []uint64 {
	return handover.DurableElsewhere(ctx, o.node.cluster, serials)
}
