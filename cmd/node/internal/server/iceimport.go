package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"floe/fsm"
	"floe/transport/http"
)

// importDatabase takes over IceStorm's database if the cluster never had a topic.
// It runs before clients are served, so none of them sees a topic missing.
func (n *Node) importDatabase(ctx context.Context) error {
	if n.options.IceImport == nil || n.cluster.View().Graph.Serial() > 0 {
		return nil
	}
	held, err := n.options.IceImport(ctx, n.log)
	if err != nil {
		return fmt.Errorf("import IceStorm's database: %w", err)
	}
	for ctx.Err() == nil {
		v := n.cluster.View()
		parts, err := http.PlanImport(v, held)
		if err != nil {
			return fmt.Errorf("import IceStorm's database: %w", err)
		}
		if len(parts) == 0 {
			n.log.Info("imported IceStorm's database", "topics", len(held.Topics), "subscribers_and_links", len(held.Receivers))
			return nil
		}
		_, err = n.audited().Propose(ctx, parts[0], "import of "+n.options.IceService.Database)
		if errors.As(err, new(*fsm.Refusal)) {
			if now, unread := n.cluster.Read(ctx); unread == nil && now.Graph.Serial() == v.Graph.Serial() {
				return fmt.Errorf("import IceStorm's database: %w", err)
			}
		} else if err != nil {
			n.log.Warn("cannot import IceStorm's database yet", "error", err)
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
	}
	return nil
}
