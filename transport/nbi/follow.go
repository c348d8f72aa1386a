package nbi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/topics/brief"
	"floe/transport/nbi/internal/inventory"
)

// lastingAfter is how long a list must contradict a call before it prevails. A manager that handles two events at once
// can make its calls in one order, and store their results in the other.
const lastingAfter = 30 * time.Second

// follower does the I/O for one manager's part of the inventory. Package inventory makes the decisions.
type follower struct {
	*Sources
	manager string
	url     string // empty if the manager is not polled
	part    derive.Kind
	read    func(text []byte) (response, error)

	tracker inventory.Tracker
	since   time.Time // start of the period of presence that tracker belongs to
	skipped string    // the invalid items that were last logged
}

func (s *Sources) appmgr() *follower {
	return &follower{Sources: s, manager: "appmgr", url: s.config.URLs.XApps, part: derive.SetXApps, read: readXApps}
}

func (s *Sources) followers() []*follower {
	u := s.config.URLs
	return []*follower{
		s.appmgr(),
		{Sources: s, manager: "e2mgr", url: u.E2Ts, part: derive.SetE2Ts, read: readE2Ts},
		{Sources: s, manager: "submgr", url: u.Subscriptions, part: derive.SetSubscriptions, read: readSubscriptions},
	}
}

// poll implements source.poll.
func (f *follower) poll(ctx context.Context) (again bool, err error) {
	if f.url == "" && !f.has(derive.ItemState.Exceptional) {
		return false, nil
	}
	if since := f.config.Presence.Since(); !since.Equal(f.since) {
		f.since = since
		f.forget()
	}
	ctx, release := f.config.Presence.During(ctx, f.since)
	defer release()
	reach := f.probeSuspects(ctx, true)
	ctx, cancel := context.WithTimeout(ctx, f.config.Timeout)
	defer cancel()
	r, fetchErr := f.fetch(ctx)
	if !f.config.Presence.Since().Equal(f.since) { // the probes and the list may predate a pause
		return true, fetchErr
	}
	err = f.step(ctx, r, reach)
	f.noteMissing(f.manager, f.tracker.Missing())
	if isConflict(err) {
		return true, fetchErr
	}
	// In standby the calls go to rtmgr, so floe depends on the lists.
	return f.tracker.Differs() || f.config.Cluster.View().Distribution.Standby, errors.Join(fetchErr, err)
}

// recheck implements source.recheck: it restores the routes of applications that have returned.
func (f *follower) recheck(ctx context.Context) (again bool) {
	if !f.has(func(s derive.ItemState) bool { return s == derive.Withheld }) {
		return false
	}
	reach := f.probeSuspects(ctx, false)
	ctx, cancel := context.WithTimeout(ctx, f.config.Timeout)
	defer cancel()
	if err := f.step(ctx, response{}, reach); err != nil {
		f.log.Debug("routes not restored, trying again", "manager", f.manager, "error", err)
	}
	return true
}

// forget implements source.forget.
func (f *follower) forget() {
	f.tracker = inventory.Tracker{}
	f.noteKept(f.manager, nil)
	f.noteMissing(f.manager, nil)
}

// has reports whether the part has an exception with a matching state.
func (f *follower) has(matches func(derive.ItemState) bool) bool {
	return slices.ContainsFunc(f.config.Cluster.View().Routes.Facts.Exceptions(), func(e derive.Exception) bool {
		return e.Item.Kind.Part() == f.part && matches(e.State)
	})
}

func (f *follower) fetch(ctx context.Context) (response, error) {
	if f.url == "" {
		return response{}, nil
	}
	text, err := f.get(ctx, f.url)
	if err != nil {
		return response{}, err
	}
	r, err := f.read(text)
	if err != nil {
		return response{}, fmt.Errorf("%s: %w", f.url, err)
	}
	skipped := brief.Join(r.skipped, "; ", brief.Usual)
	if skipped != f.skipped && skipped != "" {
		f.log.Warn("skipped invalid items in a manager's response", "source", f.manager, "reason", skipped)
	}
	f.skipped = skipped
	return r, nil
}

// step applies the rule to the current inventory, and commits the result if it differs.
func (f *follower) step(ctx context.Context, r response, reach map[string]inventory.Reach) error {
	v := f.config.Cluster.View()
	facts := v.Routes.Facts
	before := itemsOf(facts, f.part)
	after := f.tracker.Step(inventory.Round{
		Items: before, List: r.list, Unpolled: f.url == "", Standby: v.Distribution.Standby,
		Reach: reach, Now: time.Now(), Expire: f.config.Expire, Lasting: lastingAfter, PresentSince: f.since,
	})
	if f.part != derive.SetXApps { // an xApp has details to compare, and its status shows that it is unlisted
		f.noteKept(f.manager, f.tracker.Kept(after))
		if maps.Equal(before, after) {
			return nil
		}
	}
	c := changeTo(facts, f.part, after, r)
	if next, err := facts.Apply(c); err != nil || next == facts {
		return err
	}
	if _, err := f.config.Cluster.Propose(ctx, fsm.ChangeFacts{Changes: []derive.Change{c}}, f.manager); err != nil {
		return err
	}
	f.logTransitions(before, after)
	return nil
}

// isConflict reports whether a change was rejected because a REST call modified the same data after the comparison.
func isConflict(err error) bool { return errors.Is(err, fsm.ErrRoutesChanged) }

// PullXApps fetches appmgr's list of xApps, and commits the new and the changed ones.
func (s *Sources) PullXApps(ctx context.Context) error {
	if s.config.URLs.XApps == "" {
		return errNotConfigured
	}
	for {
		// Any node may pull, and its replica must be current for the comparison.
		f := s.appmgr()
		if _, err := s.config.Cluster.Propose(ctx, fsm.Barrier{}, f.manager); err != nil {
			return err
		}
		r, err := f.fetch(ctx)
		if err == nil {
			err = f.step(ctx, r, nil)
		}
		if !isConflict(err) {
			return err
		}
	}
}

func (f *follower) probeSuspects(ctx context.Context, polling bool) map[string]inventory.Reach {
	suspects := f.tracker.Suspects(itemsOf(f.config.Cluster.View().Routes.Facts, f.part), polling)
	return probe(ctx, f.config.Reachable, suspects, f.config.Timeout/2)
}

// maxProbes limits the concurrent probes of one round.
const maxProbes = 256

// probe probes endpoints in random order. A probe that the time limit cuts short proves nothing.
func probe(ctx context.Context, reachable func(context.Context, string) bool, endpoints map[string]bool,
	limit time.Duration) map[string]inventory.Reach {
	end := time.Now().Add(limit)
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	results, running := map[string]inventory.Reach{}, make(chan struct{}, maxProbes)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for endpoint := range endpoints {
		running <- struct{}{}
		wg.Go(func() {
			defer func() { <-running }()
			up := reachable != nil && reachable(ctx, endpoint)
			mu.Lock()
			defer mu.Unlock()
			if up {
				results[endpoint] = inventory.Up
			} else if ctx.Err() == nil && time.Now().Before(end) {
				results[endpoint] = inventory.Down
			}
		})
	}
	wg.Wait()
	return results
}
