package owner

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
)

const other = 54321

func must(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestRootGivesItsFilesToTheOwnerButNoneThatAreLinked(t *testing.T) {
	needs.Root(t, "changing the owners of files")
	for _, owned := range []string{".", identityFile} {
		dir, secret := t.TempDir(), filepath.Join(t.TempDir(), "secret")
		t.Chdir(dir)
		if owned == identityFile {
			must(t, os.WriteFile(owned, nil, 0o600))
		}
		must(t, os.Chown(owned, other, other+1))
		restore := Of(dir).Restore
		must(t, os.Mkdir("lost+found", 0o700), os.Mkdir("snapshots", 0o700), os.WriteFile("snapshots/meta", nil, 0o600),
			os.WriteFile(secret, nil, 0o600), os.Link(secret, "hard"), os.Symlink(secret, "soft"), restore())
		for name, want := range map[string]uint32{"snapshots": other, "snapshots/meta": other, secret: 0, "lost+found": 0} {
			if got := stat(name); got.Uid != want || want != 0 && got.Gid != other+1 {
				t.Errorf("%s belongs to %d:%d, want user %d", name, got.Uid, got.Gid, want)
			}
		}
	}
}

func TestDeniedFileIsExplainedOnlyIfAnotherUserOwnsIt(t *testing.T) {
	needs.Root(t, "changing the owners of files")
	dir := t.TempDir()
	denied := &fs.PathError{Op: "open", Path: filepath.Join(dir, "hidden"), Err: fs.ErrPermission}
	if err := Explain(dir, denied); err != denied {
		t.Errorf("in a directory of the same user: %v", err)
	}
	must(t, os.Chown(dir, other, other))
	if text := Explain(dir, denied).Error(); !strings.Contains(text, dir+" belongs to the user 54321") || !strings.HasSuffix(text, "chown -R root "+dir) {
		t.Error(text)
	}
}

func TestRootGivesAnOutsideDirectoryToTheOwnerButNotItsNeighbours(t *testing.T) {
	needs.Root(t, "changing the owners of files")
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("data", 0o700), os.Chown("data", other, other), os.MkdirAll("spool/queue", 0o700),
		os.MkdirAll("neighbour/queue", 0o700), os.Symlink("neighbour", "link"))
	must(t, Of("data").RestoreOutside("spool"), Of("data").RestoreOutside("link"))
	for name, want := range map[string]uint32{"spool": other, "spool/queue": other, ".": 0, "neighbour/queue": 0} {
		if got := stat(name).Uid; got != want {
			t.Errorf("%s belongs to user %d, want %d", name, got, want)
		}
	}
}
