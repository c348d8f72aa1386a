package apply_test

import (
	"fmt"
	"strings"
	"testing"

	"floe/scripts/floetest/apitest"
)

func TestUndoSparesRoutesAndMEIDsThatChangedAgain(t *testing.T) {
	routes := func(first, second string) string {
		return fmt.Sprintf("newrt|start\nmse|1000|-1|%[1]s:1\nmse|2000|-1|%[2]s:1\nnewrt|end|2\n"+
			"meid_map|start\nmme_ar|%[1]s:1|m1\nmme_ar|%[2]s:1|m2\nmeid_map|end|2\n", first, second)
	}
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create A B", "r", routes("old", "old")))
	change := apitest.Pruning(apitest.Files("g", "create A; policy set A --durable", "r", routes("new", "new")))
	undo := apitest.Files("undo", w.Send(t, "POST", "/v1/apply/files", change, "Floe-Undo", "ask").Body.String())
	w.ApplyFiles(t, change)
	w.ApplyFiles(t, apitest.Files("r", routes("new", "later")))
	for range 2 {
		warnings, state := fmt.Sprint(w.ApplyFiles(t, undo).Warnings), fmt.Sprint(w.export(t))
		for _, want := range []string{"1000|-1|old:1", "2000|-1|later:1", "old:1|m1", "later:1|m2", "2 of the routes"} {
			if !strings.Contains(warnings+state, want) {
				t.Errorf("no %s in %s %s", want, warnings, state)
			}
		}
	}
}
