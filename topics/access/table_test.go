package access

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func denying(t *testing.T, grants *Table) *Table {
	grants, err := grants.WithPolicy(Policy{Deny: true})
	if err != nil {
		t.Fatal(err)
	}
	return grants
}

func TestDenyLimitsAllButAdministrators(t *testing.T) {
	grants := denying(t, table(t, Grant{Who: "token:a", Publish: []string{"x"}}))
	for c, want := range map[Client]string{
		{}: "[] true", {Name: "token:b"}: "[] true", {Name: "token:b", Admin: true}: "[publish subscribe manage see] false",
		{Name: "token:a"}: "[publish see] false", {Name: "token:a", Admin: true}: "[publish see] false",
	} {
		p := grants.For(c)
		same(t, c, fmt.Sprint(actions(p.Allows, "x"), p.ByDefault()), want)
	}
}

func TestChangesKeepTheRestOfATable(t *testing.T) {
	patterns := []string{"x"}
	first := denying(t, table(t, Grant{Who: "token:c"}, Grant{Who: "token:a"}))
	second, _ := first.With(Grant{Who: "token:b", Publish: patterns})
	patterns[0] = "changed"
	third := second.Without("token:a").Without("token:a")
	same(t, "grants", fmt.Sprint(first.Len(), second.Len(), third.Grants(), third.Policy().Deny), "2 3 [{token:b [x] [] []} {token:c [] [] []}] true")
	same(t, "removing nothing keeps the table", third.Without("token:a") == third, "true")
	empty, _ := third.Without("token:b").Without("token:c").WithPolicy(Policy{})
	if empty != nil || empty.ForRange(netip.Prefix{}) != nil || empty.Revoked("a") || empty.Of(Anonymous) != nil || empty.Grants() != nil {
		t.Errorf("a table that restricts nothing is %v", empty)
	}
}

func TestRevocationsAreASetOfLimitedSize(t *testing.T) {
	given := []Revocation{{ID: "c", Who: "first"}, {ID: "a"}, {ID: "c", Who: "second"}}
	grants, _ := (*Table)(nil).WithPolicy(Policy{Revoked: given})
	same(t, "revoked", fmt.Sprint(grants.Policy().Revoked, grants.Revoked("a"), grants.Revoked("b"), given[0]), "[{a  0 0 } {c first 0 0 }] true false {c first 0 0 }")
	many := make([]Revocation, MaxRevoked+1)
	for i := range many {
		many[i].ID = fmt.Sprintf("%05d", i)
	}
	for _, list := range [][]Revocation{many, many[1:]} {
		if _, err := grants.WithPolicy(Policy{Revoked: list}); (err != nil) != (len(list) > MaxRevoked) {
			t.Errorf("%d revocations: %v", len(list), err)
		}
	}
}

func TestReachablePrincipals(t *testing.T) {
	open := func(who string) Grant { return Grant{Who: who, Manage: []string{"a"}} }
	grants := table(t, open("10.0.0.0/8"), Grant{Who: "10.1.0.0/16"}, open("10.1.0.0/24"), open("127.0.0.0/8"), open("token:a"))
	for text, want := range map[string]string{
		"0.0.0.0/0": "[10.0.0.0/8 10.1.0.0/24 anonymous]", "10.1.0.0/16": "[10.1.0.0/24]", "10.1.1.0/24": "[]", "10.2.0.0/16 10.3.0.0/16": "[10.0.0.0/8]",
	} {
		var ranges []netip.Prefix
		for field := range strings.FieldsSeq(text) {
			ranges = append(ranges, netip.MustParsePrefix(field))
		}
		same(t, text, grants.Reachable(ranges, Manage, func(p netip.Prefix) bool { return p.Addr().IsLoopback() }), want)
	}
	same(t, "without grants", (*Table)(nil).Reachable([]netip.Prefix{{}}, Manage, nil), "[anonymous]")
	same(t, "prefix lengths to try", grants.Without("10.1.0.0/16").bits, "[24 8]")
	same(t, "a range with a narrower one at its start", grants.ForRange(netip.MustParsePrefix("10.1.0.0/16")).Grant().Who, "10.1.0.0/16")
}

func TestLimitsOfAGrant(t *testing.T) {
	name := Certificate(strings.Repeat("a", maxName))
	table(t, Grant{Who: name, Publish: slices.Repeat([]string{strings.Repeat("a", maxPattern)}, MaxPatterns)})
	for _, g := range []Grant{{}, {Who: name + "a"}, {Who: "cert:\xff"}, {Who: "user:a"}, {Who: Anonymous, Publish: []string{"\x7f"}}} {
		if _, err := NewTable([]Grant{g}); err == nil {
			t.Errorf("%.60q was accepted", g)
		}
	}
	if _, err := NewTable([]Grant{{Who: Anonymous}, {Who: name}, {Who: Anonymous}}); err == nil {
		t.Error("two grants for one principal were accepted")
	}
	same(t, "an unknown client", Client{}, "")
}

func TestDifferentTablesHaveDifferentDigests(t *testing.T) {
	revoking := func(id string) *Table {
		grants, _ := (*Table)(nil).WithPolicy(Policy{Revoked: []Revocation{{ID: id}}})
		return grants
	}
	both, _ := revoking("a").WithPolicy(Policy{Deny: true, Revoked: []Revocation{{ID: "a"}}})
	x, seen := []string{"x"}, map[any]int{}
	for i, grants := range []*Table{nil, denying(t, nil), revoking("a"), revoking("b"), both, table(t, Grant{Who: "token:a", Publish: x}),
		table(t, Grant{Who: "token:b", Publish: x}), table(t, Grant{Who: "token:a", Subscribe: x})} {
		if j, twice := seen[grants.Digest()]; twice {
			t.Errorf("the tables %d and %d have one digest", j, i)
		}
		seen[grants.Digest()] = i
	}
}
