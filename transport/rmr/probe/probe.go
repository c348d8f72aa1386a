// Package probe detects dead endpoints in round-robin groups, so that they can be withdrawn from route tables.
//
// The RMR library does not skip a dead member of a group: every n-th message fails, and a stopped member blocks its
// senders. So each node keeps connecting to the members and reports the failures to the leader. The leader withdraws an
// endpoint that two nodes find dead, and restores it when it responds again. The withdrawn endpoints are replicated in
// fsm.Distribution.Dead, which the relay and the route manager follow.
//
// The receivers of derived routes are probed too. The leader names those that it cannot reach, and takes a receiver
// that two nodes find silent out of those routes.
//
// Start reading at [Prober.Run]. DESIGN.md explains the rules.
package probe

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/presence"
	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics/brief"
	"floe/transport/resolve"
	"floe/transport/rmr/internal/reach"
)

// Cluster is the part of the cluster that a [Prober] needs. *cluster.Node implements it.
type Cluster interface {
	ID() string
	View() *fsm.View
	Changed() <-chan struct{}
	IsLeader() bool
	LeaderID() string
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	Call(ctx context.Context, node, method string, body []byte) ([]byte, error)
}

// Config configures a [Prober]. Only Cluster is required.
type Config struct {
	Cluster Cluster
	// Looks makes this node probe and vote on withdrawals. If it is false, the node acts only while it is the leader: it
	// evaluates other nodes' reports, and probes for [Prober.ReceiverProblems].
	Looks bool
	// Every is the interval between probes of an endpoint, and Timeout limits one probe. Both default to 300 ms.
	Every, Timeout time.Duration
	// Presence discards what this node observed before a cut or a pause. It may be nil.
	Presence *presence.Watch
	// Log is optional.
	Log hclog.Logger
}

// Method is the call by which a node sends its report to the leader.
const Method = "rmr.probe"

// perSecond limits the probe rate, so that a large table does not use up the node's CPU.
const perSecond = 1000

// Prober probes the members of groups and, on the leader, withdraws and restores them. It is safe for concurrent use.
type Prober struct {
	// Connected returns the endpoints of the applications that are connected to a route manager. They are probed only
	// with Config.Looks. It may be nil, and must be set before Run.
	Connected func(context.Context) map[string]bool

	config   Config
	log      hclog.Logger
	observer *reach.Observer

	receivers atomic.Pointer[receivers] // the cache of currentReceivers
	reported  wake.Signal               // interrupts Prober.sleep

	mu      sync.Mutex
	members *members
	tally   *tally // nil unless this node is the leader
	problem string
	since   time.Time // start of the period of presence that tally belongs to
	cutOff  time.Time // when this node last found every E2T silent
}

// New returns a Prober. Start it with Run.
func New(config Config) *Prober {
	config.Every = cmp.Or(config.Every, 300*time.Millisecond)
	config.Timeout = cmp.Or(config.Timeout, 300*time.Millisecond)
	if config.Log == nil {
		config.Log = hclog.NewNullLogger()
	}
	return &Prober{
		config: config, log: config.Log, reported: wake.NewSignal(), members: &members{},
		observer: &reach.Observer{Dial: new(resolve.Dialer).DialContext, Presence: config.Presence},
	}
}

// Observer returns the node's observer, for the configuration of its route manager and its relay.
func (p *Prober) Observer() *reach.Observer { return p.observer }

// Handle receives the reports of other nodes. Register it under [Method].
func (p *Prober) Handle(_ context.Context, from string, body []byte) ([]byte, error) {
	var r report
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, fmt.Errorf("report of node %s: %w", from, err)
	}
	p.receive(from, r)
	return nil, nil
}

func (p *Prober) receive(from string, r report) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tally != nil {
		p.tally.reports[from] = timedReport{r, time.Now()}
	}
	p.reported.Notify()
}

// Problem describes what prevents endpoints from being withdrawn, or returns "".
func (p *Prober) Problem() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.problem
}

// Run probes, reports and decides until ctx is done. Probing has its own goroutine, so that reports continue while many
// timeouts slow down a round.
func (p *Prober) Run(ctx context.Context) error {
	var probing sync.WaitGroup
	defer probing.Wait()
	if p.config.Looks {
		probing.Go(func() { p.repeat(ctx, p.probeAll) })
	} else {
		probing.Go(func() { p.repeat(ctx, p.probeForStatus) })
	}
	p.repeat(ctx, func(ctx context.Context) time.Duration {
		p.sleep(ctx)
		p.updateMembers()
		p.sendReport(ctx)
		p.decide(ctx)
		return 0
	})
	return nil
}

// sleep waits for a report or a state change if this node has nothing to probe or decide.
func (p *Prober) sleep(ctx context.Context) {
	changed := p.config.Cluster.Changed()
	if p.config.Looks {
		return
	}
	if v := p.config.Cluster.View(); len(v.Distribution.Dead) > 0 || len(v.Routes.Facts.Unreachable()) > 0 {
		return
	}
	if idle := p.dropIdleTally(); idle {
		wake.On(ctx, changed, p.reported)
	}
}

// dropIdleTally drops the tally if it holds no reports. It returns true if there is no tally afterwards. The prober
// must not keep a tally while it sleeps, because it could miss a leader change in that time.
func (p *Prober) dropIdleTally() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tally != nil && len(p.tally.reports) == 0 && p.tally.complete(time.Now()) {
		p.tally = nil
	}
	return p.tally == nil
}

// repeat calls the do function until ctx is done. The interval is Config.Every, or the function's result if that is
// longer.
func (p *Prober) repeat(ctx context.Context, do func(context.Context) time.Duration) {
	for ctx.Err() == nil {
		began := time.Now()
		interval := max(do(ctx), p.config.Every)
		wake.After(ctx, interval-time.Since(began))
	}
}

// updateMembers returns the members of the current table. If no node probes, it returns none, because scanning a large
// table is slow.
func (p *Prober) updateMembers() *members {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.config.Cluster.View()
	hasReports := p.tally != nil && len(p.tally.reports) > 0
	if !p.config.Looks && !hasReports && len(v.Distribution.Dead) == 0 {
		p.members = &members{}
		return p.members
	}
	if t := v.Routes.State().Table; t != p.members.table {
		p.members = membersOf(t)
	}
	return p.members
}

// probeAll probes every member and every unconnected receiver once, and returns the minimum duration of the round.
func (p *Prober) probeAll(ctx context.Context) time.Duration {
	var members []string
	if !p.config.Cluster.View().Distribution.Copy {
		members = p.updateMembers().endpoints
	}
	receivers := p.currentReceivers()
	p.probeE2TsIfInDoubt(ctx, receivers)
	p.observer.Round(ctx, p.config.Timeout, members, receivers.all...)
	return minRound(len(members) + len(receivers.all))
}

// minRound returns how long a round must take under the rate limit.
func minRound(probes int) time.Duration { return time.Duration(probes) * time.Second / perSecond }

// dropOldEvidence forgets the reports from before this node's last absence. p.mu must be held.
func (p *Prober) dropOldEvidence() {
	if since := p.config.Presence.Since(); !since.Equal(p.since) {
		p.since = since
		p.tally = nil
	}
}

func (p *Prober) sendReport(ctx context.Context) {
	leader := p.config.Cluster.LeaderID()
	if !p.config.Looks || leader == "" {
		return
	}
	r := p.report()
	if leader == p.config.Cluster.ID() {
		p.receive(leader, r)
		return
	}
	body, err := json.Marshal(r)
	if err == nil {
		limited, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err = p.config.Cluster.Call(limited, leader, Method, body)
	}
	if err != nil {
		p.log.Debug("cannot report dead endpoints to the leader", "leader", leader, "error", err)
	}
}

func (p *Prober) report() report {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropOldEvidence()
	r := report{Settled: true}
	for _, e := range p.members.endpoints {
		state := p.observer.State(e)
		if !state.Settled() {
			r.Settled = false
			continue
		}
		r.Known++
		if state.Dead() {
			r.Dead = append(r.Dead, e)
		}
	}
	r.Silent = p.silentReceivers(time.Now())
	return r
}

// decide commits which endpoints to withdraw and to restore, if this node is the leader and anything has changed.
func (p *Prober) decide(ctx context.Context) {
	ctx, release := p.config.Presence.During(ctx, p.config.Presence.Since())
	defer release()
	p.decideMembers(ctx)
	p.decideCopies(ctx)
}

// commit proposes op, and reports whether that succeeded.
func (p *Prober) commit(ctx context.Context, op fsm.Op) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, err := p.config.Cluster.Propose(ctx, op, "probe")
	if err != nil {
		p.log.Debug("cannot commit the probe results", "error", err)
	}
	return err == nil
}

func (p *Prober) decideMembers(ctx context.Context) {
	op := p.verdict()
	if len(op.Dead)+len(op.Alive) == 0 {
		return
	}
	if committed := p.commit(ctx, op); !committed {
		return
	}
	if len(op.Dead) > 0 {
		p.log.Warn("unreachable endpoints withdrawn from tables", "endpoints", brief.List(op.Dead, brief.Usual))
	}
	if len(op.Alive) > 0 {
		p.log.Info("endpoints restored to tables", "endpoints", brief.List(op.Alive, brief.Usual))
	}
}

func (p *Prober) verdict() fsm.SetProbed {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.dropOldEvidence()
	if !p.config.Cluster.IsLeader() || now.Before(p.since) {
		p.tally, p.problem = nil, ""
		return fsm.SetProbed{}
	}
	if p.tally == nil {
		p.tally = &tally{since: now, reports: map[string]timedReport{}}
	}
	v := p.config.Cluster.View()
	op, problem := p.tally.decide(p.members, v.Distribution.Dead, len(v.Members), now)
	if problem != "" && problem != p.problem {
		p.log.Warn(problem)
	}
	p.problem = problem
	return op
}
