package directory

import (
	"slices"
	"strings"

	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/clients"
)

// view is what a request may and wants to see of a client. The client's node applies it, so that nothing else leaves
// that node.
type view struct {
	// Grant is the caller's grant, or nil if it has none.
	Grant *access.Grant
	// Match, if not empty, selects the clients with a subscription that overlaps this pattern.
	Match string
	// Suspended makes Match apply to the suspended subscriptions instead.
	Suspended bool `json:",omitempty"`
}

func newView(p *access.Permissions, match string) view {
	if p == nil {
		return view{Match: match}
	}
	return view{Grant: new(p.Grant()), Match: match}
}

// sight is the result of applying a view to a client.
type sight struct {
	// listed is set if the client is shown at all.
	listed bool
	// counters is set if they reveal nothing about topics outside the grant.
	counters bool
	// managed is set if the caller may remove all of the client's subscriptions.
	managed bool
	// subscriptions holds the visible part of the client's subscriptions.
	subscriptions []clients.Subscription
}

// isOwnInbox reports whether a subscription is for the client's own replies, and not for those of other clients.
func isOwnInbox(sub clients.Subscription) bool {
	rest, ok := strings.CutPrefix(sub.Pattern, "_INBOX.")
	owner, _, _ := strings.Cut(rest, ".")
	return ok && !sub.ByName && owner != "*" && owner != ">"
}

// see applies the view. A caller with a grant sees only the subscribers of its topics. Their inboxes are neither shown
// nor counted as other topics.
func (v view) see(c clients.Client) sight {
	s := sight{counters: true, managed: true, subscriptions: c.Subscriptions()}
	if g := v.Grant; g != nil {
		all, granted := s.subscriptions, slices.Concat(g.Publish, g.Subscribe, g.Manage)
		s.subscriptions = nil
		for _, sub := range all {
			if isOwnInbox(sub) {
				continue
			}
			s.managed = s.managed && covers(g.Manage, sub.Pattern)
			if covers(granted, sub.Pattern) {
				s.subscriptions = append(s.subscriptions, sub)
				continue
			}
			s.counters = false
			for _, pattern := range granted {
				if both, ok := subject.Intersect(sub.Pattern, pattern); ok {
					s.subscriptions = append(s.subscriptions, clients.Subscription{Pattern: both, Group: sub.Group})
				}
			}
		}
	}
	s.listed = v.Grant == nil || len(s.subscriptions) > 0
	if v.Suspended {
		s.listed = len(v.suspended(c.Info())) > 0
	} else if v.Match != "" {
		s.listed = slices.ContainsFunc(s.subscriptions, v.matches)
	}
	return s
}

// maxSuspended limits the suspended subscriptions in a client's row.
const maxSuspended = 10

// suspended returns the patterns of a client's suspended subscriptions that the caller may see and asks for.
func (v view) suspended(info clients.Info) (patterns []string) {
	for _, pattern := range info.Suspended {
		hidden := v.Grant != nil && !covers(slices.Concat(v.Grant.Publish, v.Grant.Subscribe, v.Grant.Manage), pattern)
		if !hidden && (v.Match == "" || v.matches(clients.Subscription{Pattern: pattern})) {
			patterns = append(patterns, pattern)
		}
	}
	slices.Sort(patterns)
	patterns = slices.Compact(patterns)
	return patterns[:min(len(patterns), maxSuspended)]
}

func (v view) matches(s clients.Subscription) bool {
	if v.Match == "" {
		return false
	}
	_, ok := subject.Intersect(s.Pattern, v.Match)
	return ok
}

// covers reports whether one of the patterns matches every subject that inner matches.
func covers(patterns []string, inner string) bool {
	return slices.ContainsFunc(patterns, func(outer string) bool {
		both, ok := subject.Intersect(inner, outer)
		return ok && both == inner
	})
}
