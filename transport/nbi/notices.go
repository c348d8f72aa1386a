package nbi

import (
	"slices"
	"sync"
	"time"

	"floe/transport/internal/brief"
)

// removalNotice is how long the status reports that a poll removed routes.
const removalNotice = time.Hour

// notices holds what this node's polls found that an operator should know.
type notices struct {
	mu sync.Mutex
	// unlisted holds the keys of the subscriptions that submgr does not list.
	unlisted []string
	// removed holds the latest removal for each manager that had one.
	removed []removal
}

type removal struct {
	manager string
	items   []string
	at      time.Time
}

// noteUnlisted records the subscriptions that keep their routes although submgr does not list them.
func (s *Sources) noteUnlisted(keys []string) {
	s.notices.mu.Lock()
	defer s.notices.mu.Unlock()
	if len(keys) > 0 && !slices.Equal(keys, s.notices.unlisted) {
		s.log.Warn("subscriptions that submgr does not list keep their routes",
			"subscriptions", brief.Join(describeAll(subscriptionSet{}, keys), ", "))
	}
	s.notices.unlisted = keys
}

// noteRemoved records that items lose their routes because a manager no longer lists them.
func (s *Sources) noteRemoved(manager string, items []string) {
	if len(items) == 0 {
		return
	}
	s.log.Warn("removing the routes of what a manager no longer lists", "manager", manager, "what", brief.Join(items, ", "))
	s.notices.mu.Lock()
	defer s.notices.mu.Unlock()
	others := slices.DeleteFunc(s.notices.removed, func(r removal) bool { return r.manager == manager })
	s.notices.removed = append(others, removal{manager, items, time.Now()})
}

// Problems describes where the managers' lists differed from their calls: subscriptions that are kept, and routes that
// were removed in the last hour.
func (s *Sources) Problems() []string {
	s.notices.mu.Lock()
	defer s.notices.mu.Unlock()
	var all []string
	if len(s.notices.unlisted) > 0 {
		current := subscriptionSet{}.current(s.config.Group.View().Routes.Facts)
		kept := slices.DeleteFunc(slices.Clone(s.notices.unlisted), func(key string) bool { return current[key] == "" })
		if len(kept) > 0 {
			all = append(all, "subscriptions that submgr does not list keep their routes until it deletes them, "+
				"or until floe routes forget: "+brief.Join(describeAll(subscriptionSet{}, kept), ", "))
		}
	}
	for _, r := range s.notices.removed {
		if time.Since(r.at) < removalNotice {
			all = append(all, "routes were removed at "+r.at.UTC().Format(time.RFC3339)+", because "+r.manager+
				" no longer lists "+brief.Join(r.items, ", "))
		}
	}
	return all
}
