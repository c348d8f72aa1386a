package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"floe/scripts/floetest"
)

func wantListed(t *testing.T, n *Node, dir string, problems, warnings int) {
	t.Helper()
	count := func(texts []string) int { return strings.Count(strings.Join(texts, "\n"), dir) }
	found := n.findings()
	if count(found.Problems()) != problems || count(found.Warnings()) != warnings {
		t.Errorf("want %s in %d of the problems %q and %d of the warnings %q", dir, problems, found.Problems(), warnings, found.Warnings())
	}
}

func TestStatusListsEachDirectoryThatWasSetAsideOnceUntilItIsGone(t *testing.T) {
	t.Chdir(t.TempDir())
	openIn(t, "data", "former").Close()
	const unusable = "disk/spool-n1/set-aside-1"
	harmless := []string{
		"data/backup-before-restore-1", "data/superseded-1", "data/spool/before-join-1", "former/spool-n1/set-aside-1",
		"disk/spool-n1/before-join-1", "disk/spool-n1-before-restore-1",
	}
	for _, dir := range append(harmless, unusable) {
		createFiles(t, dir, "manifest")
	}
	n := openIn(t, "data", "disk")
	defer n.Close()
	wantListed(t, n, unusable, 1, 0)
	for _, dir := range harmless {
		wantListed(t, n, dir, 0, 1)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		wantListed(t, n, dir, 0, 0)
	}
}

func TestDirectoryThatIsSetAsideWhileTheNodeRunsIsListed(t *testing.T) {
	n := openIn(t, t.TempDir(), "")
	defer n.Close()
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	watching.Go(func() { _ = n.watchSetAside(t.Context()) })

	dir := filepath.Join(n.spool, "before-join-1")
	createFiles(t, dir, "manifest")
	n.standing.changed.Fire()
	floetest.Eventually(t, floetest.Patience, func() error {
		if len(n.setAsideWarnings()) == 0 {
			return errors.New("no warning")
		}
		return nil
	})
	wantListed(t, n, dir, 0, 1)
}

func TestStateFromBeforeAJoinIsOfferedForSalvageOnlyWithASpool(t *testing.T) {
	n := openIn(t, t.TempDir(), "")
	defer n.Close()
	for _, step := range []struct{ file, want string }{
		{"raft.db", "no events, which this node keeps in " + n.spool},
		{"spool/manifest", "floe salvage"},
	} {
		createFiles(t, n.options.DataDir, "backup-before-join-1/"+step.file)
		n.findSetAside()
		if got := n.setAsideWarnings(); len(got) != 1 || !strings.Contains(got[0], step.want) {
			t.Errorf("with %s: got %q, want %q", step.file, got, step.want)
		}
	}
}
