package access

import (
	"fmt"
	"strings"
	"testing"
)

func same(t *testing.T, what, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("%v: got %v, want %s", what, got, want)
	}
}

// granted returns the permissions of token:a for space-separated patterns.
func granted(t *testing.T, publish, subscribe, manage string) *Permissions {
	return table(t, Grant{"token:a", strings.Fields(publish), strings.Fields(subscribe), strings.Fields(manage)}).Of("token:a")
}

// actions returns the actions for which allows is true.
func actions(allows func(Action, string) bool, name string) (all []Action) {
	for _, a := range []Action{Publish, Subscribe, Manage, See} {
		if allows(a, name) {
			all = append(all, a)
		}
	}
	return all
}

func TestEachActionHasItsOwnPatterns(t *testing.T) {
	p := granted(t, "p.* west/>", "s.> east/*.x", "m.x north/y")
	for name, want := range map[string]string{"p.x": "[publish see]", "s.x": "[subscribe see]", "m.x": "[manage see]", "m.xy": "[]", "a": "[]"} {
		for _, allows := range []func(Action, string) bool{p.Allows, p.AllowsRemote, p.Covers} {
			same(t, name, actions(allows, name), want)
		}
	}
	for name, want := range map[string]string{"west/a.b": "[publish see]", "east/a.x": "[subscribe see]", "east/a.y": "[]", "west": "[]", "south/p.x": "[]"} {
		same(t, name, actions(p.AllowsRemote, name), want)
		same(t, name, actions(p.Allows, name), "[]")
	}
	for pattern, want := range map[string]string{"p.>": "[]", "s.*": "[subscribe see]", "*.x": "[]", "": "[]"} {
		same(t, pattern, actions(p.Covers, pattern), want)
	}
	wide := granted(t, ">", "*", "")
	same(t, "AllowsAll", []bool{wide.AllowsAll(Publish), wide.AllowsAll(Subscribe)}, "[true false]")
	same(t, "None", []bool{granted(t, "", "", "").None(), granted(t, "a", "", "").None(), granted(t, "", "a", "").None(),
		granted(t, "", "", "a").None()}, "[true false false false]")
}

func TestNilPermissionsAllowEverything(t *testing.T) {
	var p *Permissions
	same(t, "allowed", []bool{p.Allows(Manage, "a"), p.AllowsSubject(Manage, []byte("a")), p.AllowsAll(Manage), p.Covers(Manage, ">"),
		!p.None(), !p.ByDefault()}, "[true true true true true true]")
	same(t, "Narrow", p.Narrow(Subscribe, "a.*"), "[a.*]")
}

func TestPrefixesAndNarrowedPatternsAreMinimal(t *testing.T) {
	p := granted(t, "c%20d b.x", "b.> a", "ab")
	same(t, "prefixes", p.Prefixes(), "[a b. c]")
	same(t, "prefixes of *", fmt.Sprintf("%q", granted(t, "a *.b", "", "").Prefixes()), `[""]`)
	for name, want := range map[string]string{"": "false", "a": "true", "b": "false", "b.z": "true", "d": "false"} {
		same(t, name, p.hasPrefixOf(name), want)
	}
	same(t, "Narrow", granted(t, "a.x a.* a.y b a.x.y", "", "").Narrow(Publish, "a.>"), "[a.* a.x.y]")
}

func TestRoleNarrowsPermissions(t *testing.T) {
	for _, p := range []*Permissions{nil, granted(t, "a", "a", "a")} {
		same(t, "read", actions(p.WithinRole("cert:c", "read", false).Allows, "a"), "[subscribe see]")
		same(t, "publish", actions(p.WithinRole("cert:c", "publish", true).Allows, "a"), "[publish subscribe see]")
	}
	same(t, "outside the grant", actions(granted(t, "a", "a", "b").WithinRole("cert:c", "publish", true).Allows, "b"), "[]")
}

func TestDenialNamesWhatIsMissing(t *testing.T) {
	p, without := granted(t, "", "", ""), denying(t, nil).For(Client{Name: "cert:c"})
	for err, want := range map[error]string{
		p.Check(Publish, "x"):              `token:a lacks publish on "x"`,
		p.Check(See, "x"):                  `token:a lacks publish, subscribe or manage on "x"`,
		p.Deny(Administer, "backup"):       "token:a is limited by a grant, and backup needs a principal without one",
		without.Deny(Administer, "backup"): "the access default is deny, so backup needs the role cluster, which cert:c lacks",
		without.WithinRole("cert:c", "read", false).Check(Manage, "x"): `cert:c, with the role read, lacks manage on "x": ` +
			"it has no grant, and the access default is deny",
	} {
		same(t, "denial", err, "permission denied: "+want)
	}
}
