package routeload_test

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/transport/routeload"
)

func mustLoad(t *testing.T, g *group, text string) fsm.Result {
	t.Helper()
	r, err := routeload.New(g).Load(t.Context(), update(t, text), fsm.Condition{}, "")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestUnchangedLoadAppendsOneEmptyCommand(t *testing.T) {
	for _, entries := range []int{100, 5000} {
		g := newGroup()
		first := mustLoad(t, g, table(entries))
		g.ops = nil
		again := mustLoad(t, g, table(entries))
		if again.Count != 0 || again.Version != first.Version || again.Routes != entries {
			t.Errorf("result %+v after %+v", again, first)
		}
		if op, ok := g.ops[0].(fsm.ChangeRoutes); !ok || len(op.Blocks) > 0 || len(g.ops) > 1 {
			t.Errorf("%d routes were sent again, in %d commands", entries, len(g.ops))
		}
		if r := mustLoad(t, g, strings.Replace(table(entries), ":4560", ":4561", 1)); r.Count != 1 {
			t.Errorf("one changed route: %+v", r)
		}
	}
}

func TestUnchangedLoadThatIsOvertakenIsLoaded(t *testing.T) {
	g := newGroup()
	mustLoad(t, g, table(100))
	g.before = func(fsm.Op) error {
		g.before = nil
		mustLoad(t, g, table(3))
		return nil
	}
	if r := mustLoad(t, g, table(100)); r.Routes != 100 || r.Count != 97 {
		t.Errorf("%+v", r)
	}
}
