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
