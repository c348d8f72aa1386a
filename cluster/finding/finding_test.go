package finding

import (
	"slices"
	"testing"
)

func TestListSeparatesProblemsFromWarningsInOrder(t *testing.T) {
	l := Of(Spool, "c", "b")
	l.Add(Standby, "w")
	l.Add(Relay)
	l.Add(Node, "a")
	if !slices.Equal(l.Problems(), []string{"c", "b", "a"}) || !slices.Equal(l.Warnings(), []string{"w"}) {
		t.Errorf("problems %q, warnings %q", l.Problems(), l.Warnings())
	}
	if !l.Has(Standby) || l.Has(Relay) {
		t.Errorf("want only the codes that have a text: %q", l)
	}
}
