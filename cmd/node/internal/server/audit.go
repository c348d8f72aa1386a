package server

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"floe/cluster"
	"floe/fsm"
	"floe/topics/access"
	floehttp "floe/transport/http"
	"floe/transport/http/transient"
)

// audited wraps the cluster for the protocol adapters. It times every change that a client requests, and writes an
// audit line with the client, the change, its Raft index and its outcome.
type audited struct {
	*cluster.Node
	log     hclog.Logger
	changes *prometheus.HistogramVec // by outcome
	propose func(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
}

func (n *Node) audited() audited { return audited{n.cluster, n.audit, n.changes, n.proposeIfKept} }

// proposeIfKept proposes op, unless the node is transient and must not forget what op sets.
func (n *Node) proposeIfKept(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	if err := n.transient.Check(op); err != nil {
		return fsm.Result{}, err
	}
	return n.cluster.Propose(ctx, op, from)
}

// transientService returns nil if the node keeps its state.
func (o *options) transientService(log hclog.Logger) *transient.Service {
	s := &o.IceService
	if s.Transient == nil {
		return nil
	}
	return &transient.Service{Name: s.Name, Property: s.Transient.Name, PathProperty: s.PathProperty(), Log: log}
}

// newChanges returns the histogram of change latencies. Its buckets range from 1 ms (a fast disk) to 16 s (longer than
// any client waits).
func newChanges() *prometheus.HistogramVec {
	changes := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "floe_change_seconds",
		Help:    "Latency of the changes requested through this node, by outcome: done, refused, unknown or failed.",
		Buckets: prometheus.ExponentialBuckets(0.001, 2, 15),
	}, []string{"outcome"})
	for _, outcome := range []string{"done", "refused", "unknown", "failed"} {
		changes.WithLabelValues(outcome) // export the series from the start, so that rate() sees the first change
	}
	return changes
}

// Propose makes a change. A change in several parts is logged only with its last part, and changes that the node makes
// on its own are not logged.
func (a audited) Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	requested := op
	if update, ok := op.(fsm.UpdateApps); ok && len(update.Register) > 0 {
		requested = update.Register[len(update.Register)-1] // the others keep the application's earlier process
	}
	if fsm.OriginOf(requested) == fsm.OriginNode {
		return a.propose(ctx, op, from)
	}

	begun := time.Now()
	result, err := a.propose(ctx, op, from)
	a.record(requested, from, begun, result, err)
	return result, err
}

// ProposeEach makes a sequence of a client's changes, and logs each one.
func (a audited) ProposeEach(ctx context.Context, ops []fsm.Op, from string) ([]fsm.Result, []error) {
	begun := time.Now()
	results, errs := a.Node.ProposeEach(ctx, ops, from)
	for i, result := range results {
		a.record(ops[i], from, begun, result, errs[i])
	}
	return results, errs
}

// RecordFailure logs a change that an adapter could not propose.
func (a audited) RecordFailure(op fsm.Op, from string, begun time.Time, err error) {
	a.record(op, from, begun, fsm.Result{}, err)
}

// record times and logs a change.
func (a audited) record(op fsm.Op, from string, begun time.Time, result fsm.Result, err error) {
	if errors.Is(err, fsm.ErrOutdated) { // the adapter decides again, and that outcome counts
		return
	}
	a.changes.WithLabelValues(outcome(err)).Observe(time.Since(begun).Seconds())
	// The route manager itself logs and retries a failed registration.
	if origin := fsm.OriginOf(op); origin == fsm.OriginPart || origin == fsm.OriginApp && err != nil {
		return
	}
	applied := result.Index
	if err != nil {
		applied = 0
	}
	what := floehttp.Describe(a.View(), op, applied)
	pairs := []any{"from", from, "what", what, "index", result.Index, "outcome", outcome(err)}
	pairs = append(pairs, accessFields(op)...)
	if err != nil {
		pairs = append(pairs, "reason", err)
	}
	a.log.Info("change", pairs...)
}

// accessFields returns the role and the patterns that op gives a principal. The history does not store them.
func accessFields(op fsm.Op) (pairs []any) {
	var grant *access.Grant
	switch o := op.(type) {
	case fsm.SetToken:
		pairs, grant = []any{"role", cmp.Or(string(o.Token.Role), "join")}, o.Grant
	case fsm.SetGrant:
		grant = &o.Grant
	}
	if grant != nil {
		for _, a := range []access.Action{access.Publish, access.Subscribe, access.Manage} {
			pairs = append(pairs, string(a), strings.Join(grant.Patterns(a), " "))
		}
	}
	return pairs
}

// outcome classifies the result of a change as done, refused, unknown or failed.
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
