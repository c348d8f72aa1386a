package rmr

import (
	"path/filepath"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
)

func TestNodeWithoutTheFlagSendsNoTableUntilAnotherNodesRoutesFileAppears(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "routes.rtg")
	watcher := floetest.StartNode(t, "n1", "--routes-file", file)
	other := floetest.StartNode(t, "n2", "--nbi", ":3800", "--join", watcher.Peer())
	subscribeAt(t, other, floetest.NewIP(t))
	waitProblem(other, "until --routes-file of node n1 is loaded")

	app := harness.StartApp(t, other, rmrapp.Config{})
	if err := app.Wait(harness.Context(t), "requesting again", func(a *rmrapp.App) bool { return a.Stats().Asked >= 5 }); err != nil {
		t.Fatal(err)
	}
	if app.Ready() {
		t.Error("the application got a table of only the subscription's routes")
	}

	harness.WriteFile(t, file, "newrt|start\nmse|100|-1|a:1\nnewrt|end\n")
	waitMembers(t, app, 100, "a:1")
	if app.Lookup(12050, 7, "") == nil {
		t.Error("the subscription has no route")
	}
}

func TestEmptyTableEndsTheWaitForARoutesFile(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--nbi", ":3800", "--routes-file", filepath.Join(t.TempDir(), "missing.rtg"))
	harness.LoadRoutes(t, n, "meid_map|start\nmme_ar|e:1|gnb\nmeid_map|end|1\n")
	subscribeAt(t, n, floetest.NewIP(t))
	waitProblem(n, "until --routes-file is loaded")
	app := harness.StartApp(t, n, rmrapp.Config{})

	harness.LoadRoutes(t, n, "newrt|start\nnewrt|end\n")
	hasSubscription := func(a *rmrapp.App) bool { return a.Lookup(12050, 7, "") != nil }
	if err := app.Wait(harness.Context(t), "has the subscription's route", hasSubscription); err != nil {
		t.Fatal(err)
	}
}
