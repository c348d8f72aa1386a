package nbi

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/routing/derive"
	"floe/topics/brief"
)

// fastRetries is the number of consecutive failures after which polling slows down.
const fastRetries = 10

// errNotConfigured means that the manager's URL is not set.
var errNotConfigured = errors.New("its address is not known")

// Sources polls the managers whose URLs are configured. Only the leader polls: immediately after its election, and then
// every minute. If a manager is down or its response is invalid, the state stays unchanged.
type Sources struct {
	config SourcesConfig
	log    hclog.Logger

	notices notices
}

// NewSources returns sources; the caller calls Run.
func NewSources(config SourcesConfig) *Sources {
	config = config.withDefaults()
	return &Sources{config: config, log: config.Log,
		notices: notices{
			kept: map[string][]derive.Item{}, missing: map[string][]derive.Item{}, failures: map[string]string{},
		}}
}

// source is one periodic request to a manager.
type source struct {
	name string
	// poll makes the request and commits the result. again is true if the next poll should come soon.
	poll func(ctx context.Context) (again bool, err error)
	// recheck does the work between two polls, and reports whether there will be more.
	recheck func(ctx context.Context) (again bool)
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
	var list []source
	for _, f := range s.followers() {
		list = append(list, source{f.manager, f.poll, f.recheck, f.forget})
	}
	if u := s.config.URLs; u.Hooks != "" && u.Target != "" {
		list = append(list, source{"appmgr's web hook", s.registerHook, func(context.Context) bool { return false }, func() {}})
	}
	return list
}

func (s *Sources) run(ctx context.Context, src source) {
	failures, failingSince := 0, time.Time{}
	for ctx.Err() == nil {
		changed := s.config.LeaderChanged()
		if !s.config.Leads() || s.config.Cluster.View().Distribution.Copy {
			src.forget()
			s.noteFailure(src.name, "")
			failures = 0
			wake.After(ctx, s.config.Retry, changed) // the signal may arrive before Leads reports the change
			continue
		}
		if failures == 0 {
			failingSince = time.Now()
		}
		again, err := src.poll(ctx)
		if err != nil && ctx.Err() == nil {
			failures++
			s.logFailure(src.name, failures, err)
			if time.Since(failingSince) >= s.config.Confirm {
				s.noteFailure(src.name, fmt.Sprintf("%s is unreachable or failing since %s, and its last data stays in force: %v",
					src.name, failingSince.UTC().Format(time.RFC3339), err))
			}
		} else if err == nil && failures > 0 {
			s.log.Info("a manager is responding again", "source", src.name)
			s.noteFailure(src.name, "")
			failures = 0
		}
		s.awaitPoll(ctx, src, time.Now().Add(s.delay(again, failures)), changed)
	}
}

// awaitPoll rechecks a source until its next poll is due, or the leader has changed.
func (s *Sources) awaitPoll(ctx context.Context, src source, due time.Time, changed <-chan struct{}) {
	for time.Until(due) > s.config.Retry {
		select {
		case <-changed:
			return
		case <-ctx.Done():
			return
		case <-time.After(s.config.Retry):
		}
		if again := src.recheck(ctx); !again {
			break
		}
	}
	wake.After(ctx, time.Until(due), changed)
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
	case failures > 0 || again:
		return s.config.Confirm
	}
	return s.config.Every
}

// logOmitted logs the omitted routes whenever that list changes, but at most once per polling interval.
func (s *Sources) logOmitted(ctx context.Context) {
	for logged := ""; ctx.Err() == nil; wake.After(ctx, time.Second) {
		changed := s.config.Cluster.Changed()
		text := brief.Join(s.config.Cluster.View().Routes.Facts.Omitted(), "; ", brief.Usual)
		if text != logged && text != "" {
			s.log.Warn("routes are left out", "routes", text)
			wake.After(ctx, s.config.Every)
		}
		logged = text
		wake.On(ctx, changed)
	}
}
