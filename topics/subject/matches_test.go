package subject

import (
	"slices"
	"strings"
	"testing"
)

func TestMatchesComparesEachToken(t *testing.T) {
	for pattern, want := range map[string]string{
		">": "a b a.b a.bc b.b a.b.c", "*": "a b", "a": "a", "a.b": "a.b", "*.b": "a.b b.b", "a.>": "a.b a.bc a.b.c", "a.*.c": "a.b.c",
	} {
		matched := slices.DeleteFunc(strings.Fields("a b a.b a.bc b.b a.b.c"), func(s string) bool { return !Matches(pattern, []byte(s)) })
		if got := strings.Join(matched, " "); got != want {
			t.Errorf("%s matches %q, want %q", pattern, got, want)
		}
	}
}

// sequences returns every sequence of 1 to n tokens, joined with dots.
func sequences(n int, tokens ...string) []string {
	all := slices.Clone(tokens)
	if n > 1 {
		for _, rest := range sequences(n-1, tokens...) {
			for _, token := range tokens {
				all = append(all, token+"."+rest)
			}
		}
	}
	return all
}

func TestIntersectMatchesWhatBothPatternsMatch(t *testing.T) {
	patterns := slices.DeleteFunc(sequences(3, "a", "b", "*", ">"), func(p string) bool { return strings.Contains(p, ">.") })
	subjects := sequences(4, "a", "b", "c")
	for _, a := range patterns {
		for _, b := range patterns {
			both, ok := Intersect(a, b)
			if ok != ValidPattern(both) {
				t.Fatalf("Intersect(%q, %q) = %q, %v", a, b, both, ok)
			}
			for _, s := range subjects {
				if name := []byte(s); (ok && Matches(both, name)) != (Matches(a, name) && Matches(b, name)) {
					t.Fatalf("Intersect(%q, %q) = %q, %v, which is wrong for %s", a, b, both, ok, s)
				}
			}
		}
	}
}

func TestValidPattern(t *testing.T) {
	for pattern, want := range map[string]bool{
		"a": true, ">": true, "*.a.>": true, "a>.b": true, "": false, ".a": false, "a.": false, "a..b": false, ">.a": false, "a.>.>": false,
	} {
		if got := ValidPattern(pattern); got != want {
			t.Errorf("ValidPattern(%q) = %v, want %v", pattern, got, want)
		}
	}
}
