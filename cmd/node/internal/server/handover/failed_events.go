package handover

import (
	"context"
	"errors"

	"floe/cmd/node/internal/server/peercall"
	"floe/transport/http/api"
)

// Events that were set aside are acknowledged and undelivered too, so their files follow the backlogs.
var failedMethod = peercall.Method[failedPiece, peercall.None]{Name: "backlog.failed", Timeout: commitTime}

type failedPiece struct {
	Name  string
	Lines []byte
}

func (g *giver) moveFailed(ctx context.Context) error {
	if g.config.Store.FailedEvents() == 0 {
		return nil
	}
	moved, err := g.config.Store.GiveFailed(func(name string, lines []byte) error {
		return retry(ctx, func() error {
			if err := g.choose(ctx, len(lines)); err != nil {
				return err
			}
			if _, err := failedMethod.Call(ctx, g.config.Cluster, g.target, failedPiece{name, lines}); err != nil {
				return g.failed(err)
			}
			g.taken(0, 0) // the events count as moved once they are deleted here
			return nil
		})
	})
	g.update(func(h *api.Handover) { h.Moved += moved })
	return err
}

func (s *Service) serveFailed(_ context.Context, _ string, p failedPiece) (none peercall.None, err error) {
	err = s.config.Store.AdoptFailed(p.Name, p.Lines)
	if err == nil && s.Departed() { // checked last, since its own hand-over may have ended before the write
		err = errors.New("it is no longer a member")
	}
	return none, err
}
