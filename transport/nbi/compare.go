package nbi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"floe/fsm"
	"floe/routing/derive"
	"floe/transport/internal/brief"
)

// items is part of the RIC inventory, flattened into key/value pairs so that two versions can be compared item by item.
// See e2tSet and subscriptionSet for the keys.
type items map[string]string

// setCodec converts one part of the inventory, either E2Ts or subscriptions, to and from items.
type setCodec interface {
	kind() derive.Kind
	// current returns the items in the replicated state.
	current(*derive.Facts) items
	// read decodes a manager's response. It also returns the reasons for any items that it skipped.
	read(text []byte) (items, []string, error)
	// change returns the change that replaces this part of the inventory with the given items.
	change(items) derive.Change
	// describe names an item for operators.
	describe(key string) string
}

// difference is an item on which the replicated state and a manager disagree.
type difference struct {
	ours, theirs     string
	inOurs, inTheirs bool // whether each side has the item
}

// comparison holds the differences that a manager's previous response showed.
type comparison struct {
	first       bool // true until the first response
	unconfirmed map[string]difference
}

// differences returns the items that differ, by key.
func differences(ours, theirs items) map[string]difference {
	found := map[string]difference{}
	for key, value := range ours {
		if other, ok := theirs[key]; !ok || other != value {
			found[key] = difference{ours: value, theirs: other, inOurs: true, inTheirs: ok}
		}
	}
	for key, value := range theirs {
		if _, ok := ours[key]; !ok {
			found[key] = difference{theirs: value, inTheirs: true}
		}
	}
	return found
}

// reconcile returns the items that the state should have, and whether any difference is still unconfirmed. A RIC
// manager (e2mgr or submgr) calls floe before it updates its own store, so its response to a poll may be older than
// floe's state. A difference is therefore applied only after two consecutive responses show it. As an exception, the
// first response may add items immediately, so that a new cluster does not have to wait.
func (c *comparison) reconcile(ours items, found map[string]difference) (set items, again bool) {
	set = maps.Clone(ours)
	for key, d := range found {
		switch {
		case !(c.first && !d.inOurs) && c.unconfirmed[key] != d:
			again = true
		case d.inTheirs:
			set[key] = d.theirs
		default:
			delete(set, key)
		}
	}
	return set, again
}

// reconciledSource returns a source that polls for E2Ts or subscriptions. The RIC's managers also change these through
// REST calls, so each response goes through comparison.reconcile.
func (s *Sources) reconciledSource(name, url string, set setCodec) source {
	c := &comparison{first: true}
	logged := ""
	poll := func(ctx context.Context) (bool, error) {
		text, err := s.get(ctx, url)
		if err != nil {
			return false, err
		}
		theirs, unusable, err := set.read(text)
		if err != nil {
			return false, fmt.Errorf("%s: %w", url, err)
		}
		leftOut := brief.Join(unusable, "; ")
		if leftOut != logged && leftOut != "" {
			s.log.Warn("skipped invalid items in a manager's response", "source", name, "reason", leftOut)
		}
		logged = leftOut
		return s.compare(ctx, c, name, set, theirs)
	}
	return source{name, poll, func() {
		*c = comparison{first: true}
		if set.kind() == derive.SetSubscriptions {
			s.noteUnlisted(nil)
		}
	}}
}

func (s *Sources) compare(ctx context.Context, c *comparison, name string, set setCodec, theirs items) (bool, error) {
	facts := s.config.Group.View().Routes.Facts
	ours := set.current(facts)
	found := differences(ours, theirs)
	next, again := c.reconcile(ours, found)
	c.first, c.unconfirmed = false, found
	var unlisted []string // keys that the manager has omitted twice
	for key := range ours {
		if _, stays := next[key]; !stays {
			unlisted = append(unlisted, key)
		}
	}
	slices.Sort(unlisted)
	if set.kind() == derive.SetSubscriptions {
		// submgr lists nothing after it has lost its database, while its subscriptions are still in use.
		for _, key := range unlisted {
			next[key] = ours[key]
		}
		s.noteUnlisted(unlisted)
		unlisted = nil
	}
	if maps.Equal(next, ours) {
		return again, nil
	}
	change := set.change(next)
	change.Base = facts.Mark(set.kind())
	err := s.commit(ctx, name, change)
	if isConflict(err) {
		return true, nil
	}
	if err == nil {
		s.noteRemoved("e2mgr", describeAll(set, unlisted))
	}
	return again, err
}

func describeAll(set setCodec, keys []string) (names []string) {
	for _, key := range keys {
		names = append(names, set.describe(key))
	}
	return names
}

// isConflict reports whether a change was rejected because a REST call modified the same data after the comparison.
func isConflict(err error) bool {
	var refusal *fsm.Refusal
	return errors.Is(err, derive.ErrMoved) || errors.As(err, &refusal) && refusal.Kind == fsm.ErrRoutesChanged
}
