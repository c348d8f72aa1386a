package apply_test

import (
	"testing"

	"floe/scripts/floetest/apitest"
)

func TestUndoOfManyItemsSkipsOnlyThoseThatAreDoneOrChangedAgain(t *testing.T) {
	for later, want := range map[string]struct{ changes, warnings int }{
		"create A":   {8, 0},
		"create X":   {7, 0},
		"link A B 1": {7, 0},
		"link A B 3": {7, 1},
		"link A M 3": {6, 2},
		"link B M":   {7, 1},
	} {
		w := newFixture(t)
		w.ApplyFiles(t, apitest.Files("g", "create A B C X Y; link A B 1; link A C 1"))
		change := apitest.Pruning(apitest.Files("g", "create A B C M N; link A B 2; link A C 2; link A M; link A N; policy set p --durable"))
		undo := apitest.Files("undo", w.Send(t, "POST", "/v1/apply/files", change, "Floe-Undo", "ask").Body.String())
		w.ApplyFiles(t, change)
		w.ApplyFiles(t, apitest.Files("g", later))
		if got := w.ApplyFiles(t, undo); len(got.Changes) != want.changes || len(got.Warnings) != want.warnings {
			t.Errorf("after %s: %+v", later, got)
		}
	}
}
