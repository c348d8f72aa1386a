package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/http"
)

// These prefixes mark the last and the earlier parts of an import, in the From field of the change history.
const (
	lastImportPart  = "import of "
	earlyImportPart = "partial import of "
)

// needsImport reports whether the cluster has never had a topic, or a multi-part import was interrupted.
func needsImport(v *fsm.View) bool {
	changes, _ := v.History.After(v.History.Floor())
	for _, c := range slices.Backward(changes) {
		if early := strings.HasPrefix(c.From, earlyImportPart); early || strings.HasPrefix(c.From, lastImportPart) {
			return early
		}
	}
	return v.Graph.Serial() == 0
}

// importDatabase imports IceStorm's database if the cluster needs it. It runs before clients are served, so that none
// of them finds a topic missing.
func (n *Node) importDatabase(ctx context.Context) error {
	if n.options.IceImport == nil || !needsImport(n.cluster.View()) {
		return nil
	}
	db, err := n.options.IceImport(ctx, n.log)
	if err != nil {
		return fmt.Errorf("import IceStorm's database: %w", err)
	}
	for ctx.Err() == nil {
		v := n.cluster.View()
		parts, err := http.PlanImport(v, db)
		if err != nil {
			return fmt.Errorf("import IceStorm's database: %w", err)
		}
		if len(parts) == 0 {
			n.log.Info("imported IceStorm's database", "topics", len(db.Topics), "subscribers_and_links", len(db.Receivers))
			return nil
		}
		from := lastImportPart
		if len(parts) > 1 {
			from = earlyImportPart
		}
		_, err = n.audited().Propose(ctx, parts[0], from+n.options.IceService.Database)
		if errors.As(err, new(*fsm.Refusal)) {
			if now, readErr := n.cluster.Read(ctx); readErr == nil && now.Graph.Serial() == v.Graph.Serial() {
				return fmt.Errorf("import IceStorm's database: %w", err)
			}
		} else if err != nil {
			n.log.Warn("cannot import IceStorm's database yet", "error", err)
			wake.After(ctx, time.Second)
		}
	}
	return nil
}
