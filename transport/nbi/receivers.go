package nbi

import (
	"context"
	"slices"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/transport/internal/brief"
	"floe/transport/nbi/internal/inventory"
)

// unreachableAfter is how long all probes of an application must fail before it loses its copies.
const unreachableAfter = 20 * time.Second

// receiverWatch probes the applications that share a route or a sender, and commits which of them are unreachable.
type receiverWatch struct {
	*Sources
	// failingSince holds the first failed probe of each application that is not recorded as unreachable yet.
	failingSince map[string]time.Time
}

// poll implements source.poll: it probes all receivers.
func (w *receiverWatch) poll(ctx context.Context) (again bool, err error) {
	w.check(ctx, true)
	return true, nil
}

// recheck implements source.recheck: it probes the receivers whose last probe failed.
func (w *receiverWatch) recheck(ctx context.Context) (again bool) {
	if len(w.failingSince) == 0 && len(w.recorded()) == 0 {
		return false
	}
	w.check(ctx, false)
	return true
}

// forget implements source.forget.
func (w *receiverWatch) forget() { w.failingSince = nil }

func (w *receiverWatch) recorded() []string { return w.config.Group.View().Routes.Facts.Unreachable() }

// watched returns the applications that can lose their copies.
func (w *receiverWatch) watched() []string {
	v := w.config.Group.View()
	if v.Version < fsm.Version7 || v.Distribution.Standby || w.config.Reachable == nil {
		return nil
	}
	return v.Routes.Facts.SharedReceivers()
}

func (w *receiverWatch) check(ctx context.Context, all bool) {
	presentSince := w.config.Presence.Since()
	ctx, release := w.config.Presence.During(ctx, presentSince)
	defer release()
	watched, targets := w.watched(), map[string]bool{}
	for _, endpoint := range watched {
		if _, failing := w.failingSince[endpoint]; all || failing || slices.Contains(w.recorded(), endpoint) {
			targets[endpoint] = true
		}
	}
	reach := probe(ctx, w.config.Reachable, targets, w.config.Timeout/2)
	unreachable := w.judge(watched, reach)
	if slices.Equal(unreachable, w.recorded()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, w.config.Timeout)
	defer cancel()
	op := fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetUnreachable, Endpoints: unreachable}}}
	if _, err := w.config.Group.Propose(ctx, op, "probe"); err != nil {
		w.log.Debug("unreachable applications not committed, trying again", "error", err)
		return
	}
	w.log.Info("changed which applications get no copies", "unreachable", brief.Join(unreachable, ", "))
}

// judge returns the applications that count as unreachable after a round of probes. Failures from before this node's
// last cut or pause do not count. An xApp is added only if the round has reached another one: a firewall may hide all
// xApps from floe, but not from the E2 termination.
func (w *receiverWatch) judge(watched []string, reach map[string]inventory.Reach) (unreachable []string) {
	now, failingSince := time.Now(), map[string]time.Time{}
	xapps := w.config.Group.View().Routes.Facts.XAppEndpoints()
	reachedXApp := slices.ContainsFunc(xapps, func(endpoint string) bool { return reach[endpoint] == inventory.Up })
	for _, endpoint := range watched {
		since, failing := w.failingSince[endpoint]
		switch {
		case reach[endpoint] == inventory.Up:
		case slices.Contains(w.recorded(), endpoint):
			unreachable = append(unreachable, endpoint)
		case reach[endpoint] == inventory.NotProbed:
		case !failing || since.Before(w.config.Presence.Since()):
			failingSince[endpoint] = now
		case now.Sub(since) < unreachableAfter, !reachedXApp && slices.Contains(xapps, endpoint):
			failingSince[endpoint] = since
		default:
			unreachable = append(unreachable, endpoint)
		}
	}
	w.failingSince = failingSince
	return unreachable
}
