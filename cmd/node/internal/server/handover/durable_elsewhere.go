package handover

import (
	"context"
	"time"

	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
)

// durableMethod calls a member's [Store.DurableSerials].
var durableMethod = peercall.Method[[]uint64, []uint64]{
	Name: "backlog.durable", Since: fsm.Version7, Timeout: time.Second, DownTimeout: downTime,
}

// DurableElsewhere implements delivery.Config.DurableElsewhere.
func (s *Service) DurableElsewhere(ctx context.Context, serials []uint64) (held []uint64, complete bool) {
	var others []string
	for _, server := range s.config.Cluster.View().Servers {
		if server.ID != s.config.Cluster.ID() {
			others = append(others, server.ID)
		}
	}
	outside := s.formerHasDurable() // checked first, because those events move to the members
	replies, failed := durableMethod.Gather(ctx, s.config.Cluster, others, serials)
	for _, reply := range replies {
		held = append(held, reply...)
	}
	return held, len(failed) == 0 && !outside
}

// formerHasDurable reports whether a former member has yet to hand durable events over.
func (s *Service) formerHasDurable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, r := range s.records {
		if r.Durable > 0 && s.isFormer(node) {
			return true
		}
	}
	return false
}
