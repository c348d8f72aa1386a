package command

import "testing"

func TestPlansQuoteOnlyNamesWithHiddenSpaces(t *testing.T) {
	for name, want := range map[string]string{"a b": "a b", " a": `" a"`, "a\u00a0b": `"a\u00a0b"`} {
		if got := markSpaces(name); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
