package nbi

import (
	"context"
	"maps"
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
	shared       sharedRoutes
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
func (w *receiverWatch) forget() {
	w.failingSince = nil
	w.shared = sharedRoutes{}
}

func (w *receiverWatch) recorded() []string { return w.config.Group.View().Routes.Facts.Unreachable() }

// watched returns the applications that can lose their copies, sorted. partners holds the other receivers of the routes
// of those that share only manual or loaded routes.
func (w *receiverWatch) watched() (all []string, partners map[string][]string) {
	v := w.config.Group.View()
	if v.Version < fsm.Version7 || v.Distribution.Standby || w.config.Reachable == nil {
		return nil, nil
	}
	all = v.Routes.Facts.SharedReceivers()
	partners = w.shared.partners(v)
	for _, endpoint := range all {
		delete(partners, endpoint)
	}
	all = slices.AppendSeq(all, maps.Keys(partners))
	slices.Sort(all)
	return all, partners
}

func (w *receiverWatch) check(ctx context.Context, all bool) {
	presentSince := w.config.Presence.Since()
	ctx, release := w.config.Presence.During(ctx, presentSince)
	defer release()
	watched, partners := w.watched()
	targets := map[string]bool{}
	for _, endpoint := range watched {
		if _, failing := w.failingSince[endpoint]; all || failing || slices.Contains(w.recorded(), endpoint) {
			targets[endpoint] = true
		}
	}
	for endpoint := range w.failingSince {
		for _, partner := range partners[endpoint] {
			targets[partner] = true
		}
	}
	reach := probe(ctx, w.config.Reachable, targets, w.config.Timeout/2)
	unreachable := w.judge(watched, partners, reach)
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
// xApps from floe, but not from the E2 termination. Likewise, an application with partners needs one that is alive.
func (w *receiverWatch) judge(watched []string, partners map[string][]string, reach map[string]inventory.Reach) []string {
	var unreachable []string
	now, failingSince := time.Now(), map[string]time.Time{}
	xapps := w.config.Group.View().Routes.Facts.XAppEndpoints()
	alive := func(receiver string) bool { return reach[receiver] == inventory.Up }
	reachedXApp := slices.ContainsFunc(xapps, alive)
	for _, endpoint := range watched {
		since, failing := w.failingSince[endpoint]
		mayBeHidden := !reachedXApp && slices.Contains(xapps, endpoint)
		if others, has := partners[endpoint]; has {
			mayBeHidden = mayBeHidden || !slices.ContainsFunc(others, alive)
		}
		switch {
		case reach[endpoint] == inventory.Up:
		case slices.Contains(w.recorded(), endpoint):
			unreachable = append(unreachable, endpoint)
		case reach[endpoint] == inventory.NotProbed:
		case !failing || since.Before(w.config.Presence.Since()):
			failingSince[endpoint] = now
		case now.Sub(since) < unreachableAfter, mayBeHidden:
			failingSince[endpoint] = since
		default:
			unreachable = append(unreachable, endpoint)
		}
	}
	w.failingSince = failingSince
	return unreachable
}
