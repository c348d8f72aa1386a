package access

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"floe/topics/subject"
)

// Permissions are the compiled form of one grant, and are immutable. A nil *Permissions belongs to a principal without
// a grant, and permits everything. The pointer stays the same until the grant changes.
type Permissions struct {
	grant    Grant
	prefixes []string
	within   netip.Prefix // valid if the principal is an address range
	role     string       // set by WithinRole
	// byDefault is set for the empty permissions of a principal that has no grant under [Policy.Deny].
	byDefault bool
}

func compile(g Grant) (*Permissions, error) {
	if err := g.Check(); err != nil {
		return nil, err
	}
	return g.Permissions(), nil
}

// Permissions compiles a grant without checking it. It is for one that comes from [Permissions.Grant].
func (g Grant) Permissions() *Permissions {
	p := &Permissions{grant: g.clone()}
	p.within, _ = netip.ParsePrefix(g.Who) // fails for the other kinds of principal
	return p.withPrefixes()
}

// Grant returns the grant. p must not be nil, and the caller must not modify the patterns.
func (p *Permissions) Grant() Grant { return p.grant }

// WithinRole returns p without manage and, unless publishes is set, without publish. It is for a protocol that has no
// check of roles of its own. who is the principal; role is used in denials.
func (p *Permissions) WithinRole(who, role string, publishes bool) *Permissions {
	g := Grant{Who: who, Publish: []string{">"}, Subscribe: []string{">"}}
	if p != nil {
		g.Publish, g.Subscribe = p.grant.Publish, p.grant.Subscribe
	}
	if !publishes {
		g.Publish = nil
	}
	return (&Permissions{grant: g, role: role, byDefault: p.ByDefault()}).withPrefixes()
}

// ByDefault reports whether the principal has no grant, and no access because of [Policy.Deny].
func (p *Permissions) ByDefault() bool { return p != nil && p.byDefault }

// None reports whether the grant lists nothing, so that its principal has no access at all.
func (p *Permissions) None() bool {
	return p != nil && len(p.grant.Publish)+len(p.grant.Subscribe)+len(p.grant.Manage) == 0
}

// Allows reports whether an action is permitted on a topic. The topic need not exist.
func (p *Permissions) Allows(a Action, topic string) bool {
	return p == nil || p.hasPrefixOf(topic) && p.AllowsSubject(a, subject.Append(make([]byte, 0, 128), topic))
}

// AllowsSubject reports whether an action is permitted on a NATS subject. Wildcards in name have no special meaning.
func (p *Permissions) AllowsSubject(a Action, name []byte) bool {
	if p == nil {
		return true
	}
	if a == See {
		return p.AllowsSubject(Subscribe, name) || p.AllowsSubject(Publish, name) || p.AllowsSubject(Manage, name)
	}
	for _, pattern := range p.grant.Patterns(a) {
		if subject.Matches(pattern, name) {
			return true
		}
	}
	return false
}

// AllowsRemote is like Allows for the name CLUSTER/TOPIC of another cluster's topic. A wildcard may then follow the
// slash, so that west/> stands for all topics of west.
func (p *Permissions) AllowsRemote(a Action, name string) bool {
	if p.Allows(a, name) {
		return true
	}
	cluster, topic, remote := strings.Cut(name, "/")
	return remote && slices.ContainsFunc(p.patterns(a), func(pattern string) bool {
		rest, ok := strings.CutPrefix(pattern, cluster+"/")
		return ok && subject.Matches(rest, subject.Append(nil, topic))
	})
}

// patterns is like [Grant.Patterns], and also covers [See].
func (p *Permissions) patterns(a Action) []string {
	if a == See {
		return slices.Concat(p.grant.Publish, p.grant.Subscribe, p.grant.Manage)
	}
	return p.grant.Patterns(a)
}

// Covers reports whether one pattern of the grant permits the action on every subject that pattern matches.
func (p *Permissions) Covers(a Action, pattern string) bool {
	return p == nil || slices.ContainsFunc(p.patterns(a), func(outer string) bool { return contains(outer, pattern) })
}

// Prefixes returns the beginnings of the names of all topics that p may see. They are sorted, and none begins with
// another. p must not be nil, and the caller must not modify the list.
func (p *Permissions) Prefixes() []string { return p.prefixes }

// withPrefixes completes p, which is not shared yet.
func (p *Permissions) withPrefixes() *Permissions {
	all := p.patterns(See)
	for i, pattern := range all {
		if end := strings.IndexAny(pattern, "*>%"); end >= 0 { // up to its first escape, a subject equals the name
			all[i] = pattern[:end]
		}
	}
	slices.Sort(all)
	for _, prefix := range all {
		if n := len(p.prefixes); n == 0 || !strings.HasPrefix(prefix, p.prefixes[n-1]) {
			p.prefixes = append(p.prefixes, prefix)
		}
	}
	return p
}

// hasPrefixOf reports whether a topic's name begins with one of the prefixes. That is cheaper than trying each pattern.
func (p *Permissions) hasPrefixOf(topic string) bool {
	i, found := slices.BinarySearch(p.prefixes, topic)
	return found || i > 0 && strings.HasPrefix(topic, p.prefixes[i-1])
}

// AllowsAll reports whether an action is permitted on every topic.
func (p *Permissions) AllowsAll(a Action) bool {
	return p == nil || slices.Contains(p.grant.Patterns(a), ">")
}

// Check returns a *[Denial] unless an action is permitted on a topic.
func (p *Permissions) Check(a Action, topic string) error {
	if p.Allows(a, topic) {
		return nil
	}
	return p.Deny(a, topic)
}

// Deny returns the *[Denial] of an action on a topic, pattern or, for [Administer], an operation. p must not be nil.
func (p *Permissions) Deny(a Action, what string) error {
	return &Denial{Who: p.grant.Who, Action: a, What: what, role: p.role, byDefault: p.byDefault}
}

// Narrow returns patterns that together match exactly the subjects that match pattern and on which the action is
// permitted. They may overlap, but none contains another.
func (p *Permissions) Narrow(a Action, pattern string) []string {
	if p == nil {
		return []string{pattern}
	}
	var out []string
	for _, granted := range p.grant.Patterns(a) {
		both, ok := subject.Intersect(pattern, granted)
		if !ok || slices.ContainsFunc(out, func(earlier string) bool { return contains(earlier, both) }) {
			continue
		}
		out = append(slices.DeleteFunc(out, func(earlier string) bool { return contains(both, earlier) }), both)
	}
	return out
}

// Denial is the error for something that a grant does not permit.
type Denial struct {
	// Who is the principal whose grant lacks the permission Action on What.
	Who       string
	Action    Action
	What      string
	role      string
	byDefault bool
}

// Error names the principal and the missing permission.
func (d *Denial) Error() string {
	switch {
	case !d.byDefault:
		return d.lack()
	case d.Action == Administer:
		return fmt.Sprintf("permission denied: the access default is deny, so %s needs the role cluster, which %s lacks", d.What, d.Who)
	}
	return d.lack() + ": it has no grant, and the access default is deny"
}

// Role returns the role that has limited the permissions, or "". See [Permissions.WithinRole].
func (d *Denial) Role() string { return d.role }

func (d *Denial) lack() string {
	who := d.Who
	if d.role != "" {
		who += ", with the role " + d.role + ","
	}
	switch d.Action {
	case Administer:
		return fmt.Sprintf("permission denied: %s is limited by a grant, and %s needs a principal without one",
			who, d.What)
	case See:
		return fmt.Sprintf("permission denied: %s lacks publish, subscribe or manage on %.300q", who, d.What)
	}
	return fmt.Sprintf("permission denied: %s lacks %s on %.300q", who, d.Action, d.What)
}

// contains reports whether outer matches every subject that inner matches.
func contains(outer, inner string) bool {
	both, ok := subject.Intersect(outer, inner)
	return ok && both == inner
}
