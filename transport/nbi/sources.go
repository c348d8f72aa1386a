package nbi

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/routing/derive"
	"floe/transport/internal/brief"
)

// fastRetries is the number of consecutive failures after which polling returns to the normal interval.
const fastRetries = 10

// errNotConfigured means that the manager's URL is not set.
var errNotConfigured = errors.New("its address is not known")

// Sources polls the managers whose URLs are configured. Only the leader polls: immediately after its election, and then
// every minute. If a manager is down or its response is invalid, the state stays unchanged.
type Sources struct {
	config SourcesConfig
	log    hclog.Logger

	xapps sync.Mutex // serializes xApp polls, so that responses are applied in order
	empty bool       // whether the last response was an empty list

	notices notices
}

// NewSources returns sources; the caller calls Run.
func NewSources(config SourcesConfig) *Sources {
	config = config.withDefaults()
	return &Sources{config: config, log: config.Log}
}

// source is one periodic request to a manager.
type source struct {
	name string
	// poll makes the request and commits the result. again is true if a difference needs to be confirmed soon.
	poll func(ctx context.Context) (again bool, err error)
	// forget discards the results of earlier polls. It is called while this node is not the leader.
	forget func()
}

// Run polls until ctx is done, and returns nil.
func (s *Sources) Run(ctx context.Context) error {
	var all sync.WaitGroup
	for _, src := range s.sources() {
		all.Go(func() { s.run(ctx, src) })
	}
	all.Go(func() { s.logOmitted(ctx) })
	all.Wait()
	s.config.Client.CloseIdleConnections()
	return nil
}

func (s *Sources) sources() []source {
	u := s.config.URLs
	var list []source
	if u.XApps != "" {
		poll := func(ctx context.Context) (bool, error) { return s.pollXApps(ctx, s.commit) }
		list = append(list, source{"xApps of " + u.XApps, poll, func() {}})
	}
	if u.E2Ts != "" {
		list = append(list, s.reconciledSource("E2Ts of "+u.E2Ts, u.E2Ts, e2tSet{}))
	}
	if u.Subscriptions != "" {
		list = append(list, s.reconciledSource("subscriptions of "+u.Subscriptions, u.Subscriptions, subscriptionSet{}))
	}
	if u.Hooks != "" && u.Target != "" {
		list = append(list, source{"web hook at " + u.Hooks, s.registerHook, func() {}})
	}
	return list
}

func (s *Sources) run(ctx context.Context, src source) {
	failures := 0
	for ctx.Err() == nil {
		changed := s.config.LeaderChanged()
		if !s.config.Leads() {
			src.forget()
			failures = 0
			wake.After(ctx, s.config.Retry, changed) // the signal may arrive before Leads reports the change
			continue
		}
		again, err := s.pollOnce(ctx, src)
		if err != nil && ctx.Err() == nil {
			failures++
			s.logFailure(src.name, failures, err)
		} else if err == nil {
			if failures > 0 {
				s.log.Info("a manager is responding again", "source", src.name)
			}
			failures = 0
		}
		wake.After(ctx, s.delay(again, failures), changed)
	}
}

// pollOnce polls a source within the timeout.
func (s *Sources) pollOnce(ctx context.Context, src source) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	return src.poll(ctx)
}

func (s *Sources) logFailure(name string, failures int, err error) {
	if failures == 1 {
		s.log.Warn("a request to a manager failed; keeping its previous data", "source", name, "reason", err)
		return
	}
	s.log.Debug("a request to a manager failed again", "source", name, "failures", failures, "reason", err)
}

func (s *Sources) delay(again bool, failures int) time.Duration {
	switch {
	case failures > 0 && failures < fastRetries:
		return s.config.Retry
	case failures == 0 && again:
		return s.config.Confirm
	}
	return s.config.Every
}

// commit proposes a change, unless it would have no effect on the local replica.
func (s *Sources) commit(ctx context.Context, from string, c derive.Change) error {
	was := s.config.Group.View().Routes.Facts
	if next, err := was.Apply(c); err != nil || next == was {
		return err
	}
	return s.propose(ctx, from, c)
}

// propose proposes a change without consulting the local replica, which may be stale.
func (s *Sources) propose(ctx context.Context, from string, c derive.Change) error {
	_, err := s.config.Group.Propose(ctx, fsm.ChangeFacts{Changes: []derive.Change{c}}, from)
	return err
}

// Problems describes what an operator should know about the derived routes.
func Problems(f *derive.Facts) []string {
	var all, running []string
	for _, x := range f.XApps() {
		for _, in := range x.Instances {
			if in.Status == unlisted {
				running = append(running, x.Name+" ("+in.Endpoint()+")")
			}
		}
	}
	if len(running) > 0 {
		all = append(all, "xApps that appmgr no longer lists keep their routes while they are reachable; "+
			"register them again: "+brief.Join(running, ", "))
	}
	// Without a configuration, the platform's routes come from a route file, so omissions are expected.
	if omitted := f.Omitted(); len(omitted) > 0 && !f.Config().Empty() {
		all = append(all, "routes are left out: "+brief.Join(omitted, "; "))
	}
	return all
}

// logOmitted logs the omitted routes whenever that list changes, but at most once per polling interval.
func (s *Sources) logOmitted(ctx context.Context) {
	for logged := ""; ctx.Err() == nil; wake.After(ctx, time.Second) {
		changed := s.config.Group.Changed()
		text := brief.Join(s.config.Group.View().Routes.Facts.Omitted(), "; ")
		if text != logged && text != "" {
			s.log.Warn("routes are left out", "routes", text)
			wake.After(ctx, s.config.Every)
		}
		logged = text
		wake.On(ctx, changed)
	}
}
