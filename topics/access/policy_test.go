package access

import (
	"testing"

	"floe/topics"
)

func TestRevocationOfANameCoversItsEarlierCertificatesUnlessSpared(t *testing.T) {
	revoked, err := table(t).WithPolicy(Policy{Revoked: []Revocation{
		RevocationOfName("cert:b", 10, []string{"always"}),
		RevocationOfName("cert:b", 20, []string{"late", "always"}),
		RevocationOfName("cert:bb", 30, nil),
		{ID: "single", Who: "cert:b"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		who, id string
		issued  int64
		want    bool
	}{
		"issued before":             {"cert:b", "x", 19, true},
		"issued at that time":       {"cert:b", "x", 20, false},
		"spared each time":          {"cert:b", "always", 9, false},
		"spared after a revocation": {"cert:b", "late", 9, true},
		"part of a spared id":       {"cert:b", "way", 9, true},
		"revoked by its id":         {"cert:b", "single", 40, true},
		"another name":              {"cert:a", "x", 9, false},
		"a longer, revoked name":    {"cert:bb", "always", 29, true},
	} {
		if got := revoked.Revokes(c.who, topics.Credential{ID: c.id, Issued: c.issued}); got != c.want {
			t.Errorf("%s: revoked = %t, want %t", name, got, c.want)
		}
	}
}
