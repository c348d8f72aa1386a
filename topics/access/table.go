package access

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"floe/topics"
	"floe/topics/internal/tree"
)

// Client is what an adapter knows about the sender of a request. The zero value is an anonymous client at an unknown
// address.
type Client struct {
	// Name is the principal of the client's verified credentials, or "" if it has none.
	Name string
	// Addr is the address of its connection. It matters only if Name is empty.
	Addr netip.Addr
	// Admin is set if its credentials have the role cluster, which exempts it from [Policy.Deny].
	Admin bool `json:",omitempty"`
}

// String returns the client's name, or else its address, or else "". Subscriptions store this form.
func (c Client) String() string {
	if c.Name != "" || !c.Addr.IsValid() {
		return c.Name
	}
	return c.Addr.Unmap().WithZone("").String()
}

// ParseClient reverses [Client.String].
func ParseClient(text string) Client {
	if addr, err := netip.ParseAddr(text); err == nil {
		return Client{Addr: addr}
	}
	return Client{Name: text}
}

// Table holds the grants and the policy of a cluster. It is immutable, and a table that restricts nothing is nil.
//
// Its versions share their B-tree nodes. The zero value has no trees.
type Table struct {
	all     tree.Tree[entry[string]] // by principal
	ranges  tree.Tree[entry[netip.Prefix]]
	bits    []int      // the lengths of the prefixes in ranges, longest first
	perBits [129]int32 // the number of ranges of each length
	policy  Policy

	grantsDigest topics.Digest
	policyDigest func() topics.Digest

	// id identifies this version without keeping it in memory. If it differs from an earlier version in just one grant,
	// parent is the id of that version, and changed is the principal.
	id, parent *byte
	changed    string
}

type entry[K any] struct {
	key         K
	permissions *Permissions
}

func newTree[K any](compare func(a, b K) int) tree.Tree[entry[K]] {
	return tree.New(func(a, b entry[K]) bool { return compare(a.key, b.key) < 0 })
}

// NewTable returns the table of the given grants, or an error if one is invalid or two have the same principal.
func NewTable(grants []Grant) (*Table, error) {
	var all []*Permissions
	for _, g := range grants {
		p, err := compile(g)
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b *Permissions) int { return strings.Compare(a.grant.Who, b.grant.Who) })
	for i := 1; i < len(all); i++ {
		if who := all[i].grant.Who; who == all[i-1].grant.Who {
			return nil, fmt.Errorf("%s has two grants", who)
		}
	}
	t := (*Table)(nil).draft()
	for _, p := range all {
		t.add(p)
	}
	return t.finish(), checkSize(len(all))
}

func checkSize(n int) error {
	if n > MaxGrants {
		return fmt.Errorf("a cluster has at most %d grants", MaxGrants)
	}
	return nil
}

func (t *Table) isEmpty() bool { return t.Len() == 0 && t.Policy().IsZero() }

// draft returns a copy of the table that add and remove may change. It is not inlined, so that only this package
// compiles the trees.
//
//go:noinline
func (t *Table) draft() *Table {
	if t.isEmpty() {
		return &Table{all: newTree(strings.Compare), ranges: newTree(netip.Prefix.Compare), policyDigest: Policy{}.digest}
	}
	next := new(*t)
	next.parent = nil
	next.all = t.all.Copy()
	next.ranges = t.ranges.Copy()
	return next
}

// draftFor returns a draft in which only the grant of one principal may change.
func (t *Table) draftFor(who string) *Table {
	next := t.draft()
	if t != nil {
		next.parent = t.id
		next.changed = who
	}
	return next
}

// finish completes a draft. It returns nil if that restricts nothing.
func (t *Table) finish() *Table {
	if t.isEmpty() {
		return nil
	}
	t.id = new(byte)
	t.bits = nil
	for bits, count := range slices.Backward(t.perBits[:]) {
		if count > 0 {
			t.bits = append(t.bits, bits)
		}
	}
	return t
}

// add adds the grant of a principal that has none.
func (t *Table) add(p *Permissions) {
	t.all.ReplaceOrInsert(entry[string]{p.grant.Who, p})
	t.grantsDigest = t.grantsDigest.Add(p.grant.digest())
	if p.within.IsValid() {
		t.ranges.ReplaceOrInsert(entry[netip.Prefix]{p.within, p})
		t.perBits[p.within.Bits()]++
	}
}

// remove reports whether the principal had a grant.
func (t *Table) remove(who string) bool {
	p := t.Of(who)
	if p == nil {
		return false
	}
	t.all.Delete(entry[string]{key: who})
	gone := p.grant.digest()
	t.grantsDigest = t.grantsDigest.Add(topics.Digest{-gone[0], -gone[1]})
	if p.within.IsValid() {
		t.ranges.Delete(entry[netip.Prefix]{key: p.within})
		t.perBits[p.within.Bits()]--
	}
	return true
}

// With returns a table in which g replaces any earlier grant of its principal.
func (t *Table) With(g Grant) (*Table, error) {
	p, err := compile(g)
	if err != nil {
		return nil, err
	}
	next := t.draftFor(g.Who)
	next.remove(g.Who)
	next.add(p)
	return next.finish(), checkSize(next.Len())
}

// Without returns a table that has no grant for the principal.
func (t *Table) Without(who string) *Table {
	if next := t.draftFor(who); next.remove(who) {
		return next.finish()
	}
	return t
}

// ChangedSince returns the sorted principals whose own grant may differ from that in old. It takes constant time if one
// call of [Table.With] or [Table.Without] has made t from old.
func (t *Table) ChangedSince(old *Table) (principals []string) {
	if t == old {
		return nil
	}
	if t.Len() > 0 && old.Len() > 0 && t.parent == old.id {
		return []string{t.changed}
	}
	for _, g := range slices.Concat(old.Grants(), t.Grants()) {
		if old.Of(g.Who) != t.Of(g.Who) {
			principals = append(principals, g.Who)
		}
	}
	slices.Sort(principals)
	return slices.Compact(principals)
}

// Len returns the number of grants.
func (t *Table) Len() int {
	if t == nil || t.all == nil {
		return 0
	}
	return t.all.Len()
}

// Grants returns the grants, sorted by principal. The caller must not modify their patterns.
func (t *Table) Grants() []Grant {
	if t.Len() == 0 {
		return nil
	}
	out := make([]Grant, 0, t.Len())
	t.all.Ascend(func(e entry[string]) bool {
		out = append(out, e.permissions.grant)
		return true
	})
	return out
}

func (t *Table) eachRange(yield func(*Permissions) bool) {
	if t.Len() > 0 {
		t.ranges.Ascend(func(e entry[netip.Prefix]) bool { return yield(e.permissions) })
	}
}

// Of returns the permissions of exactly that principal, or nil if it has no grant.
func (t *Table) Of(who string) *Permissions {
	if t == nil || t.all == nil {
		return nil
	}
	e, _ := t.all.Get(entry[string]{key: who})
	return e.permissions
}

// For returns the permissions of a client, or nil if nothing limits it. A client with credentials is the principal
// that they name. Any other is the narrowest range that contains its address and has a grant, or else [Anonymous].
func (t *Table) For(c Client) *Permissions {
	if t == nil {
		return nil
	}
	if c.Admin {
		return t.Of(c.Name)
	}
	if c.Name != "" {
		return t.orDefault(c.Name)
	}
	addr := c.Addr.Unmap()
	within, _ := addr.Prefix(addr.BitLen()) // cannot fail; an unknown address gives a range that nothing contains
	return t.ForRange(within)
}

// ForRange returns the permissions of the clients without credentials in a range, except for those in a narrower range
// that has its own grant.
func (t *Table) ForRange(within netip.Prefix) *Permissions {
	if t == nil {
		return nil
	}
	for _, bits := range t.bits {
		if bits > within.Bits() {
			continue
		}
		if e, found := t.ranges.Get(entry[netip.Prefix]{key: netip.PrefixFrom(within.Addr(), bits).Masked()}); found {
			return e.permissions
		}
	}
	return t.orDefault(Anonymous)
}

// Reachable returns the principals of the clients without credentials in the given ranges that may perform an action
// on some topic, sorted. skip excludes the ranges of grants that do not count.
func (t *Table) Reachable(ranges []netip.Prefix, a Action, skip func(netip.Prefix) bool) (principals []string) {
	note := func(p *Permissions) {
		if p == nil {
			principals = append(principals, Anonymous)
		} else if len(p.grant.Patterns(a)) > 0 {
			principals = append(principals, p.grant.Who)
		}
	}
	for _, within := range ranges {
		note(t.ForRange(within))
		for p := range t.eachRange {
			if p.within.Bits() > within.Bits() && within.Overlaps(p.within) && !skip(p.within) {
				note(p)
			}
		}
	}
	slices.Sort(principals)
	return slices.Compact(principals)
}
