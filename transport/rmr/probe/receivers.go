package probe

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/routing/derive"
	"floe/topics/brief"
	"floe/transport/rmr/internal/reach"
)

// The interval and the timeout of the probes that only serve the status.
const (
	statusEvery   = 5 * time.Second
	statusTimeout = 3 * time.Second
)

// receivers lists the receivers of derived routes. All lists are sorted.
type receivers struct {
	facts        *derive.Facts
	all          []string
	withdrawable []string // the xApps, and the other receivers that share a route
	e2ts         []string
}

// currentReceivers returns the receivers to observe. In standby there are none, so that the table can be compared with
// rtmgr's.
func (p *Prober) currentReceivers() receivers {
	v := p.config.Cluster.View()
	if v.Distribution.Standby || v.Distribution.Copy {
		return receivers{}
	}
	r := p.receivers.Load()
	if facts := v.Routes.Facts; r == nil || r.facts != facts {
		withdrawable := slices.Concat(facts.XAppEndpoints(), facts.SharedReceivers())
		slices.Sort(withdrawable)
		r = &receivers{facts: facts, all: facts.Receivers(), withdrawable: slices.Compact(withdrawable)}
		for _, e := range r.all {
			if slices.Contains(facts.E2TAddresses(), e) {
				r.e2ts = append(r.e2ts, e)
			}
		}
		p.receivers.Store(r)
	}
	return *r
}

// silentReceivers returns the receivers that this node votes to withdraw. A node that reaches no E2T cannot tell what the
// senders reach, so it votes only for those that are already withdrawn: a missing vote would restore them. That lasts for
// reportTTL more, because the hosts do not all return at once. p.mu must be held.
func (p *Prober) silentReceivers(now time.Time) (silent []string) {
	r := p.currentReceivers()
	mayRespond := func(e2t string) bool { return p.observer.State(e2t).Last != reach.Silent }
	if len(r.e2ts) > 0 && !slices.ContainsFunc(r.e2ts, mayRespond) {
		p.cutOff = now
	}
	candidates := r.withdrawable
	if now.Sub(p.cutOff) < reportTTL {
		candidates = p.config.Cluster.View().Routes.Facts.Unreachable()
	}
	for _, e := range candidates {
		if p.observer.State(e).Silent() {
			silent = append(silent, e)
		}
	}
	return silent
}

// probeE2TsIfInDoubt probes the E2Ts, even the connected ones, while a receiver is about to count as silent. After a cut, the
// held connections end up to a second apart, so silentReceivers could otherwise find an xApp silent before the E2Ts.
// A connected E2T that has failed this probe is in doubt itself, and is probed until it responds.
func (p *Prober) probeE2TsIfInDoubt(ctx context.Context, r receivers) {
	isInDoubt := func(endpoint string) bool {
		state := p.observer.State(endpoint)
		return state.Last == reach.Silent && !state.Silent()
	}
	if !slices.ContainsFunc(r.all, isInDoubt) {
		return
	}
	var probing sync.WaitGroup
	for _, e2t := range r.e2ts {
		probing.Go(func() { p.observer.Reaches(ctx, p.config.Timeout, e2t) })
	}
	probing.Wait()
}

// probeForStatus is the round of a node without Config.Looks. Only the leader probes, and only the receivers that have
// no connection to a route manager: a firewall may close their data ports to floe, and probes would fill the backlog of
// a paused process.
func (p *Prober) probeForStatus(ctx context.Context) time.Duration {
	changed := p.config.Cluster.Changed()
	var endpoints []string
	if p.config.Cluster.IsLeader() {
		endpoints = p.currentReceivers().all
	}
	if len(endpoints) > 0 && p.Connected != nil {
		connected := p.Connected(ctx)
		endpoints = slices.DeleteFunc(slices.Clone(endpoints), func(e string) bool { return connected[e] })
	}
	p.observer.Round(ctx, statusTimeout, endpoints)
	if p.config.Cluster.View().Routes.Facts.Empty() {
		wake.On(ctx, changed)
	}
	return max(statusEvery, minRound(len(endpoints)))
}

// ReceiverProblems names the receivers of derived routes that this node cannot reach, if it is the leader. It
// leaves out the withdrawn receivers, which the route manager reports.
//
// The trace's ownerProblems finds endpoints in these texts, between spaces, commas and semicolons.
func (p *Prober) ReceiverProblems() []string {
	if !p.config.Cluster.IsLeader() {
		return nil
	}
	withdrawn := p.config.Cluster.View().Routes.Facts.Unreachable()
	var failing []string
	for _, endpoint := range p.currentReceivers().all {
		if state := p.observer.State(endpoint); state.Failing() && !slices.Contains(withdrawn, endpoint) {
			failing = append(failing, fmt.Sprintf("%s (%s)", endpoint, state.Last))
		}
	}
	if len(failing) == 0 {
		return nil
	}
	problem := "RMR receivers are unreachable from the leader: " + strings.Join(failing, ", ") +
		"; if a receiver's host is gone, its senders may block for seconds per message: start it, remove it at appmgr or e2mgr, " +
		"remove its subscriptions with floe routes forget HOST:PORT, or repair the network between it and floe"
	if !p.config.Looks {
		problem += "; with --probe, floe withdraws such an xApp by itself"
	}
	return []string{problem}
}

// decideCopies commits which receivers get no copies, if this node is the leader and that has changed.
func (p *Prober) decideCopies(ctx context.Context) {
	silent, changed := p.copiesVerdict()
	if !changed {
		return
	}
	op := fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetUnreachable, Endpoints: silent}}}
	if committed := p.commit(fsm.WithAutomatic(ctx), op); !committed {
		return
	}
	if len(silent) == 0 {
		p.log.Info("all receivers get their copies again")
		return
	}
	p.log.Warn("unreachable receivers get no copies", "endpoints", brief.List(silent, brief.Usual))
}

func (p *Prober) copiesVerdict() (silent []string, changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tally == nil {
		return nil, false
	}
	v := p.config.Cluster.View()
	withdrawn := v.Routes.Facts.Unreachable()
	if len(withdrawn) == 0 && len(p.tally.reports) == 0 {
		return nil, false // saves listing the receivers
	}
	silent = p.tally.silent(p.currentReceivers().withdrawable, withdrawn, len(v.Members), time.Now())
	return silent, !slices.Equal(silent, withdrawn)
}
