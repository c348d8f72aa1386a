package nbi

import (
	"context"

	"floe/fsm"
	"floe/routing/derive"
)

// restoreReceivers implements source.poll. It returns the applications that v0.6.0 marked as unreachable to their
// routes. The marks can come from an earlier leader or from a backup.
func (s *Sources) restoreReceivers(ctx context.Context) (again bool, err error) {
	if len(s.config.Group.View().Routes.Facts.Unreachable()) == 0 {
		return true, nil // a new leader may not have applied the marks yet
	}
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	op := fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetUnreachable}}}
	if _, err := s.config.Group.Propose(ctx, op, "probe"); err != nil {
		s.log.Debug("routes of unreachable applications not restored, trying again", "error", err)
	}
	return true, nil
}
