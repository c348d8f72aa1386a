package access

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"floe/topics/subject"
)

func table(t testing.TB, grants ...Grant) *Table {
	t.Helper()
	table, err := NewTable(grants)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func TestParsePrincipal(t *testing.T) {
	for text, want := range map[string]string{
		"anonymous": "anonymous", "token:a-1": "token:a-1", "cert:Jo Doe": "cert:Jo-Doe",
		"cluster:east": "cluster:east",
		"10.0.5.9/24":  "10.0.5.0/24", "10.0.5.9": "10.0.5.9/32", "::ffff:10.0.5.0/120": "10.0.5.0/24",
		"::ffff:10.0.5.9": "10.0.5.9/32", "FE80::1%eth0": "fe80::1/128", "0.0.0.0/0": "0.0.0.0/0",
		"": "", "sensors": "", "token:": "", "token:a b": "", "cert:": "", "cert:a\nb": "", "cluster:": "",
		"10.0.5.0/33": "", "Anonymous": "",
	} {
		if got, err := ParsePrincipal(text); got != want || (err != nil) != (want == "") {
			t.Errorf("ParsePrincipal(%q) = %q, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzParsePrincipal(f *testing.F) {
	for _, seed := range []string{"anonymous", "cert:a b", "::ffff:1.2.3.4/100", "::ffff:0:0/95", "1.2.3.4"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		who, err := ParsePrincipal(text)
		if err != nil {
			return
		}
		if table(t, Grant{Who: who}).Of(who) == nil {
			t.Errorf("the grant of %q is not found", who)
		}
	})
}

func TestInvalidGrantsAreRefused(t *testing.T) {
	for _, g := range []Grant{
		{Who: "10.0.5.9/24"},
		{Who: Anonymous, Publish: []string{""}},
		{Who: Anonymous, Subscribe: []string{"a..b"}},
		{Who: Anonymous, Manage: []string{"a.>.b"}},
		{Who: Anonymous, Publish: []string{"a b"}},
		{Who: Anonymous, Publish: []string{"\xff"}},
		{Who: Anonymous, Publish: []string{strings.Repeat("a", maxPattern+1)}},
		{Who: Anonymous, Publish: slices.Repeat([]string{"a"}, MaxPatterns+1)},
	} {
		if _, err := (*Table)(nil).With(g); err == nil {
			t.Errorf("%.60q was accepted", g)
		}
	}
	if _, err := NewTable([]Grant{{Who: Anonymous}, {Who: Anonymous}}); err == nil {
		t.Error("two grants for one principal were accepted")
	}
}

func manyGrants(n int) (grants []Grant) {
	for i := range n {
		grants = append(grants, Grant{Who: fmt.Sprintf("10.%d.%d.0/24", i>>8, i&255),
			Publish: []string{"a.*", "plant.>"}})
	}
	return grants
}

func TestGrantIsRefusedBeyondMaxGrants(t *testing.T) {
	full := table(t, manyGrants(MaxGrants)...)
	if _, err := full.With(Grant{Who: "10.0.0.0/24"}); err != nil {
		t.Errorf("replace a grant: %v", err)
	}
	if _, err := full.With(Grant{Who: Anonymous}); err == nil {
		t.Error("one more grant was accepted")
	}
}

func TestPrincipalOfClient(t *testing.T) {
	grants := table(t, Grant{Who: "token:a"}, Grant{Who: "10.0.0.0/8"}, Grant{Who: "10.0.5.0/24"},
		Grant{Who: "fe80::/10"}, Grant{Who: Anonymous})
	at := netip.MustParseAddr
	for c, want := range map[Client]string{
		{Name: "token:a", Addr: at("10.0.5.1")}: "token:a",
		{Name: "token:b", Addr: at("10.0.5.1")}: "",
		{Addr: at("10.0.5.1")}:                  "10.0.5.0/24",
		{Addr: at("::ffff:10.0.5.1")}:           "10.0.5.0/24",
		{Addr: at("10.0.6.1")}:                  "10.0.0.0/8",
		{Addr: at("fe80::1%eth0")}:              "fe80::/10",
		{Addr: at("127.0.0.1")}:                 Anonymous,
		{Addr: at("::1")}:                       Anonymous,
		{}:                                      Anonymous,
	} {
		for _, c := range []Client{c, ParseClient(c.String())} {
			got := ""
			if p := grants.For(c); p != nil {
				got = p.Grant().Who
			}
			if got != want {
				t.Errorf("%+v is %q, want %q", c, got, want)
			}
		}
	}
}

func TestPatternsMatchEscapedTopicNames(t *testing.T) {
	for _, tt := range []struct {
		pattern, topic string
		want           bool
	}{
		{"plant.>", "plant.a.b", true}, {"plant.>", "plant", false}, {"plant.>", "plant.", false},
		{"plant.>", "plants.a", false}, {"plant.*", "plant.a.b", false}, {"plant.a", "plant.*", false},
		{"plant.%2A", "plant.*", true}, {"a%20b", "a b", true}, {">", "", true}, {"%", "", true}, {"a*", "ab", false},
	} {
		p := table(t, Grant{Who: Anonymous, Manage: []string{tt.pattern}}).Of(Anonymous)
		if p.Allows(Manage, tt.topic) != tt.want || p.Allows(See, tt.topic) != tt.want {
			t.Errorf("%q on topic %q: want %t", tt.pattern, tt.topic, tt.want)
		}
		if p.Allows(Publish, tt.topic) || p.Allows(Subscribe, tt.topic) || p.Allows(Administer, tt.topic) {
			t.Errorf("manage on %q permits another action", tt.pattern)
		}
	}
}

func dotted(tokens ...string) *rapid.Generator[string] {
	return rapid.Map(rapid.SliceOfN(rapid.SampledFrom(tokens), 1, 3),
		func(s []string) string { return strings.Join(s, ".") })
}

// indexMatches asks the index that routes NATS messages.
func indexMatches(patterns []string, name string) bool {
	var index subject.Index[int]
	for _, p := range patterns {
		index.Add(&subject.Entry[int]{Pattern: p})
	}
	return len(index.Match(nil, []byte(name))) > 0
}

func TestDecisionsAgreeWithSubjectIndex(t *testing.T) {
	pattern := dotted("a", "b", "*", ">").Filter(subject.ValidPattern)
	rapid.Check(t, func(rt *rapid.T) {
		granted, wanted := rapid.SliceOfN(pattern, 0, 4).Draw(rt, "granted"), pattern.Draw(rt, "wanted")
		p := table(t, Grant{Who: Anonymous, Subscribe: granted}).Of(Anonymous)
		narrowed := p.Narrow(Subscribe, wanted)
		for _, name := range rapid.SliceOfN(dotted("a", "b", "c", "*"), 20, 20).Draw(rt, "names") {
			allowed := indexMatches(granted, name)
			if p.AllowsSubject(Subscribe, []byte(name)) != allowed {
				rt.Fatalf("AllowsSubject(%q) = %t", name, !allowed)
			}
			if want := allowed && indexMatches([]string{wanted}, name); indexMatches(narrowed, name) != want {
				rt.Fatalf("narrowed to %q, which matches %q: %t", narrowed, name, !want)
			}
		}
	})
}
