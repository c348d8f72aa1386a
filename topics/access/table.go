package access

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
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
type Table struct {
	all    []*Permissions // sorted by principal
	ranges map[netip.Prefix]*Permissions
	bits   []int // the lengths of the prefixes in ranges, longest first
	policy Policy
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
	return index(all, Policy{}), checkSize(len(all))
}

func checkSize(n int) error {
	if n > MaxGrants {
		return fmt.Errorf("a cluster has at most %d grants", MaxGrants)
	}
	return nil
}

func index(all []*Permissions, policy Policy) *Table {
	if len(all) == 0 && policy.IsZero() {
		return nil
	}
	t := &Table{all: all, policy: policy, ranges: map[netip.Prefix]*Permissions{}}
	for _, p := range all {
		if p.within.IsValid() {
			t.ranges[p.within] = p
			t.bits = append(t.bits, p.within.Bits())
		}
	}
	slices.SortFunc(t.bits, func(a, b int) int { return cmp.Compare(b, a) })
	t.bits = slices.Compact(t.bits)
	return t
}

func (t *Table) list() []*Permissions {
	if t == nil {
		return nil
	}
	return t.all
}

func (t *Table) find(who string) (int, bool) {
	return slices.BinarySearchFunc(t.list(), who, func(p *Permissions, who string) int {
		return strings.Compare(p.grant.Who, who)
	})
}

// With returns a table in which g replaces any earlier grant of its principal.
func (t *Table) With(g Grant) (*Table, error) {
	p, err := compile(g)
	if err != nil {
		return nil, err
	}
	all := slices.Clone(t.list())
	if i, found := t.find(g.Who); found {
		all[i] = p
	} else {
		all = slices.Insert(all, i, p)
	}
	return index(all, t.Policy()), checkSize(len(all))
}

// Without returns a table that has no grant for the principal.
func (t *Table) Without(who string) *Table {
	i, found := t.find(who)
	if !found {
		return t
	}
	return index(slices.Delete(slices.Clone(t.all), i, i+1), t.policy)
}

// Len returns the number of grants.
func (t *Table) Len() int { return len(t.list()) }

// Grants returns the grants, sorted by principal. The caller must not modify their patterns.
func (t *Table) Grants() []Grant {
	var out []Grant
	for _, p := range t.list() {
		out = append(out, p.grant)
	}
	return out
}

// Of returns the permissions of exactly that principal, or nil if it has no grant.
func (t *Table) Of(who string) *Permissions {
	if i, found := t.find(who); found {
		return t.all[i]
	}
	return nil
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
		if p := t.ranges[netip.PrefixFrom(within.Addr(), bits).Masked()]; p != nil {
			return p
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
		for _, p := range t.list() {
			if p.within.Bits() > within.Bits() && within.Overlaps(p.within) && !skip(p.within) {
				note(p)
			}
		}
	}
	slices.Sort(principals)
	return slices.Compact(principals)
}

// Memo remembers the latest decision for one connection, so that a stream of events costs a few comparisons each,
// however many grants there are. The zero value is ready for use. It is not safe for concurrent use.
//
// Deprecated: use [Table.For] and [Permissions.Check].
type Memo struct {
	table       *Table
	client      Client
	permissions *Permissions
	topic       string
	permitted   bool // the client may publish on topic
}

// CheckPublish returns a *[Denial] unless the client may publish on the topic.
func (m *Memo) CheckPublish(t *Table, c Client, topic string) error {
	if t != m.table || c != m.client {
		*m = Memo{table: t, client: c, permissions: t.For(c)}
	}
	if m.permitted && topic == m.topic {
		return nil
	}
	err := m.permissions.Check(Publish, topic)
	m.topic, m.permitted = topic, err == nil
	return err
}
