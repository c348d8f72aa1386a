package server

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"floe/cluster"
	"floe/fsm"
	floehttp "floe/transport/http"
)

// audited is the cluster for the faces: each change that somebody asked for
// leaves a line that says who, what, where in the log, and what came of it.
type audited struct {
	*cluster.Node
	log     hclog.Logger
	changes *prometheus.HistogramVec // by outcome
	propose func(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
}

func (n *Node) audited() audited { return audited{n.cluster, n.audit, n.changes, n.cluster.Propose} }

// newChanges makes the figures of changes, from 1 ms, which a fast disk takes,
// to 16 s, longer than anybody waits.
func newChanges() *prometheus.HistogramVec {
	changes := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "floe_change_seconds", Help: "How long changes asked of this node took until they were answered, by outcome: done, refused, unknown or failed.",
		Buckets: prometheus.ExponentialBuckets(0.001, 2, 15),
	}, []string{"outcome"})
	for _, outcome := range []string{"done", "refused", "unknown", "failed"} {
		changes.WithLabelValues(outcome) // there from the first scrape on, so that rates see the first one
	}
	return changes
}

// Propose makes a change. Parts of one leave no line before the last, and what
// the route manager does by itself leaves none.
func (a audited) Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	origin := fsm.OriginOf(op)
	if origin == fsm.OriginNode {
		return a.propose(ctx, op, from)
	}
	begun := time.Now()
	result, err := a.propose(ctx, op, from)
	a.changes.WithLabelValues(outcome(err)).Observe(time.Since(begun).Seconds())
	if origin == fsm.OriginPart || origin == fsm.OriginApp && err != nil { // the route manager logs and retries a failed registration
		return result, err
	}
	applied := result.Index
	if err != nil {
		applied = 0
	}
	pairs := []any{"from", from, "what", floehttp.Describe(a.View(), op, applied), "index", result.Index, "outcome", outcome(err)}
	if o, ok := op.(fsm.SetToken); ok { // the history does not store the role
		pairs = append(pairs, "role", cmp.Or(string(o.Token.Role), "join"))
	}
	if err != nil {
		pairs = append(pairs, "reason", err)
	}
	a.log.Info("change", pairs...)
	return result, err
}

// outcome is one of done, refused, unknown and failed.
func outcome(err error) string {
	var unknown *cluster.Unknown
	var refused *fsm.Refusal
	switch {
	case err == nil:
		return "done"
	case errors.As(err, &unknown):
		return "unknown"
	case errors.As(err, &refused):
		return "refused"
	}
	return "failed"
}
