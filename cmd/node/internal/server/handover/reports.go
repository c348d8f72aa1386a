package handover

import (
	"context"
	"reflect"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/transport/http/api"
)

const (
	reportInterval = time.Second
	// reportRepeats is how often a node without a backlog tries to say so to a voter that does not respond.
	reportRepeats = 30
	// silentAfter is the age at which a report shows that its node has stopped.
	silentAfter = 5 * time.Second
	// warningTime is how long the status lists the ordinary events that a former member has left behind.
	warningTime = 10 * time.Minute

	callTime, downTime = 500 * time.Millisecond, 100 * time.Millisecond
)

var (
	reportMethod = peercall.Method[report, peercall.None]{
		Name: "backlog.report", Timeout: callTime, DownTimeout: downTime,
	}
	// lookupMethod returns the latest report of the node with the given id, or nil.
	lookupMethod = peercall.Method[string, *report]{
		Name: "backlog.lookup", Timeout: callTime, DownTimeout: downTime,
	}
)

type report struct {
	api.Handover
	Age time.Duration `json:"age"`
	// EmptyRun identifies the reporting process if that began with neither a state nor a backlog.
	EmptyRun string `json:"empty_run,omitempty"`
}

// record is the latest report of another node.
type record struct {
	api.Handover
	at       time.Time
	departed time.Time // when the node was first seen not to be a member after this report, or zero
	logged   bool
	emptyRun string
	loaded   bool // it is from the previous process, and another voter may have a newer one
}

func (r *record) report() *report {
	out := &report{Handover: r.Handover, Age: time.Since(r.at)}
	if out.Age > silentAfter && out.State != api.HandoverFinished {
		out.State = api.HandoverSilent
	}
	return out
}

// Report tells the voters of this node's backlog, and reviews the reports of other nodes, until ctx is done. A node
// without a backlog says so once.
func (s *Service) Report(ctx context.Context) error {
	var last api.Handover
	var pending []string
	for repeats := 0; wake.After(ctx, reportInterval); repeats++ {
		s.review()
		s.lookUpUnreported(ctx)
		s.refreshLoaded(ctx)
		s.saveStranded()
		h, voters := s.own(), s.voters()
		busy := h.Remaining > 0 || h.State == api.HandoverRunning
		if news := busy || !reflect.DeepEqual(h, last); news && len(voters) > 0 {
			last, pending, repeats = h, voters, 0
		}
		if repeats < reportRepeats {
			_, failed := reportMethod.Gather(ctx, s.config.Cluster, pending, s.reportOf(h))
			pending = slices.DeleteFunc(pending, func(id string) bool { return failed[id] == nil })
		}
	}
	s.saveStranded()
	if h := s.own(); h.Remaining+h.Moved+last.Remaining > 0 {
		if h.State == api.HandoverIdle { // the voters need not wait for its silence
			h.State = api.HandoverSilent
		}
		reportMethod.Gather(context.WithoutCancel(ctx), s.config.Cluster, s.voters(), s.reportOf(h))
	}
	return nil
}

func (s *Service) reportOf(h api.Handover) report {
	return report{Handover: h, EmptyRun: s.emptyRun}
}

// voters returns the ids of the other voters.
func (s *Service) voters() (ids []string) {
	for _, server := range s.config.Cluster.View().Servers {
		if server.Voter && server.ID != s.config.Cluster.ID() {
			ids = append(ids, server.ID)
		}
	}
	return ids
}

// isFormer reports whether a node is known not to be a member.
func (s *Service) isFormer(node string) bool {
	servers := s.config.Cluster.View().Servers
	return len(servers) > 0 && !slices.ContainsFunc(servers, func(server fsm.Server) bool { return server.ID == node })
}

func (s *Service) serveReport(_ context.Context, from string, h report) (peercall.None, error) {
	h.Node = from
	s.remember(h)
	return peercall.None{}, nil
}

func (s *Service) remember(h report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.records[h.Node]
	if old != nil && h.EmptyRun != "" && h.EmptyRun != old.emptyRun {
		s.noteEmptied(old)
	}
	s.records[h.Node] = &record{Handover: h.Handover, emptyRun: h.EmptyRun, at: time.Now(), logged: old != nil && old.logged && old.State == h.State}
}

// review logs what former members have left behind, and forgets them after warningTime unless that is durable.
func (s *Service) review() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, r := range s.records {
		switch {
		case !s.isFormer(node):
			continue
		case r.departed.IsZero():
			r.departed = time.Now()
		case time.Since(r.departed) > warningTime && r.Durable == 0:
			delete(s.records, node)
		}
		h := r.report()
		if ended := h.State == api.HandoverFinished || h.State == api.HandoverSilent; ended && !r.logged {
			r.logged = true
			for _, w := range h.Warnings() {
				s.config.Log.Warn("a former member has left events undelivered", "node", node, "what", w)
			}
		}
	}
}

// Warnings describes the events that former members, including this node, have yet to hand over, and those that
// wait for a taker.
func (s *Service) Warnings() (warnings []string) {
	warnings = s.order.warnings()
	s.mu.Lock()
	idle := s.progress.State == api.HandoverIdle
	s.mu.Unlock()
	if !idle { // own visits all receivers
		h := s.own()
		return append(h.Warnings(), warnings...)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, r := range s.records {
		if s.isFormer(node) && !r.harmful() {
			warnings = append(warnings, r.report().Warnings()...)
		}
	}
	warnings = append(warnings, s.recentlyEmptied(false)...)
	slices.Sort(warnings)
	return warnings
}

// known returns what this node knows about a node's backlog, or nil.
func (s *Service) known(node string) *report {
	if node == s.config.Cluster.ID() {
		return new(s.reportOf(s.own()))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.records[node]; r != nil {
		return r.report()
	}
	return nil
}

// HadBacklog reports whether a node had queued events when it last reported to this one.
func (s *Service) HadBacklog(node string) bool {
	r := s.known(node)
	return r != nil && r.Remaining > 0
}

// Lookup returns the latest report of a node. A member is asked directly, and the voters speak for any other node.
func (s *Service) Lookup(ctx context.Context, node string) api.Handover {
	if node == s.config.Cluster.ID() {
		return s.follow()
	}
	asked, member := s.voters(), !s.isFormer(node)
	if member && !slices.Contains(asked, node) {
		asked = append(asked, node)
	}
	replies, failed := lookupMethod.Gather(ctx, s.config.Cluster, asked, node)
	if r := replies[node]; r != nil {
		s.remember(*r) // it may be removed before its first report
		return r.Handover
	}
	latest := s.latest(node, replies)
	if latest == nil {
		return api.Handover{Node: node, State: api.HandoverSilent, Unknown: s.hasDurablePolicy()}
	}
	if peercall.NotSent(failed[node]) {
		latest.State = api.HandoverSilent
		s.noteSilent(node)
	}
	return latest.Handover
}

func (s *Service) hasDurablePolicy() bool {
	return slices.ContainsFunc(s.config.Cluster.View().Policies, func(p fsm.Policy) bool { return p.Durable })
}

// noteSilent makes a member that cannot be reached count as stopped until its next report.
func (s *Service) noteSilent(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.records[node]; r != nil && r.State == api.HandoverIdle {
		r.State = api.HandoverSilent
	}
}

// latest returns the newest of the replies about a node and of this node's own record, or nil.
func (s *Service) latest(node string, replies map[string]*report) *report {
	latest := s.known(node)
	for _, r := range replies {
		if r != nil && (latest == nil || r.Age < latest.Age) {
			latest = r
		}
	}
	return latest
}

// follow returns this node's report to a client, for which [Service.Give] then waits.
func (s *Service) follow() api.Handover {
	h := s.own()
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.State != api.HandoverFinished {
		s.followed = s.followed || h.Remaining > 0
	} else if s.followed {
		s.followed = false
		s.seen.Fire()
	}
	return h
}
