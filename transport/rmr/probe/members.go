package probe

import (
	"slices"

	"floe/routing"
)

// members lists the endpoints that can be withdrawn from a table: those in groups of two or more.
type members struct {
	table     *routing.Table
	endpoints []string   // sorted
	groups    [][]string // only groups of two or more
}

// membersOf collects the group members in t. Equal entries that were loaded together share one slice of groups, which
// is visited only once.
func membersOf(t *routing.Table) *members {
	m := &members{table: t}
	seen := map[*string]bool{}
	for e := range t.Unsorted() {
		for _, g := range e.Groups {
			if !seen[&g[0]] {
				seen[&g[0]] = true
				m.add(g)
			}
		}
	}
	slices.SortFunc(m.groups, slices.Compare[[]string])
	m.groups = slices.CompactFunc(m.groups, slices.Equal[[]string])
	slices.Sort(m.endpoints)
	m.endpoints = slices.Compact(m.endpoints)
	return m
}

func (m *members) add(group []string) {
	group = slices.DeleteFunc(slices.Clone(group), isTopic)
	slices.Sort(group)
	group = slices.Compact(group)
	if len(group) > 1 {
		m.groups = append(m.groups, group)
		m.endpoints = append(m.endpoints, group...)
	}
}

func isTopic(endpoint string) bool {
	_, is := routing.Topic(endpoint)
	return is
}

func (m *members) has(endpoint string) bool {
	_, found := slices.BinarySearch(m.endpoints, endpoint)
	return found
}

// withdrawable returns the dead endpoints that may be removed from tables. If all members of a group are dead, its
// first member stays, so that the group is never empty.
func (m *members) withdrawable(dead map[string]bool) []string {
	spared := map[string]bool{}
	for _, g := range m.groups {
		if !slices.ContainsFunc(g, func(e string) bool { return !dead[e] || spared[e] }) {
			spared[g[0]] = true
		}
	}
	var out []string
	for _, e := range m.endpoints {
		if dead[e] && !spared[e] {
			out = append(out, e)
		}
	}
	return out
}
