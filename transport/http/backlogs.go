package http

import (
	"context"
	"net/http"

	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// Backlogs reports on the events that all nodes have queued for Ice subscribers and links. Its methods use only a part
// of the time until their context's deadline.
type Backlogs interface {
	// Queued counts the events of a topic's subscription or link with the given serial, or of all if that is 0. It
	// returns nil if none are known.
	Queued(ctx context.Context, t *topics.Topic, serial uint64) *api.Discarded
	// Outlasting returns the topics whose durable policy has ended, and that still have a durable backlog on a node that
	// responds.
	Outlasting(ctx context.Context) map[topics.ID]bool
	// Handover returns the latest report of a current or former member.
	Handover(ctx context.Context, node string) api.Handover
	// CheckLeave returns an error if this node has durable events that no member could take.
	CheckLeave(ctx context.Context) error
}

// handover refuses to speak for another node unless this one can ask the voters. Its ignorance would read as no events.
func (s *memberService) handover(ctx context.Context, r *http.Request) (api.Handover, error) {
	node := queryOf(r).Get("node")
	if err := s.replica.check(standing.Read); err != nil && node != s.nodes.ID() {
		return api.Handover{}, err
	}
	return s.backlogs.Handover(ctx, node), nil
}

// checkLeave refuses a departure of this node that would strand durable events.
func (s *memberService) checkLeave(ctx context.Context, force bool) error {
	if force {
		return nil
	}
	if err := s.backlogs.CheckLeave(ctx); err != nil {
		return errorf(api.InUse, "%v; with --force it leaves anyway, and they stay in its directory", err)
	}
	return nil
}

// pendingHandover returns the backlogs of a node that is about to stop being a member, or nil if it has none.
func (s *memberService) pendingHandover(ctx context.Context, node string) *api.Handover {
	if h := s.backlogs.Handover(ctx, node); h.Remaining > 0 || h.Unknown {
		return &h
	}
	return nil
}
