package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/transport/http/backup"
)

// backupWithATopic returns the address of a cluster and its backup, which is alone in its directory.
func backupWithATopic(t *testing.T) (address, file string) {
	_, address = clitest.StartNode(t)
	file = filepath.Join(t.TempDir(), "nightly")
	clitest.MustRun(t, address, "create", "orders")
	clitest.MustRun(t, address, "backup", file)
	return address, file
}

func contentOf(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	must(t, err)
	return string(data)
}

// filesBeside returns the other files in a file's directory.
func filesBeside(t *testing.T, file string) (others []string) {
	entries, err := os.ReadDir(filepath.Dir(file))
	must(t, err)
	for _, e := range entries {
		if e.Name() != filepath.Base(file) {
			others = append(others, filepath.Join(filepath.Dir(file), e.Name()))
		}
	}
	return others
}

func TestBackupOfAnEmptyClusterDoesNotReplaceThatOfAnother(t *testing.T) {
	_, file := backupWithATopic(t)
	good := contentOf(t, file)
	_, empty := clitest.StartNode(t)

	wantOutput(t, 1, map[string]bool{"is empty": true, "move that file or name another": true}, "backup", file, "--addr", empty)

	if contentOf(t, file) != good || filesBeside(t, file) != nil {
		t.Errorf("the file was replaced, or these were left: %q", filesBeside(t, file))
	}
}

func TestBackupKeepsThatOfAnotherClusterBesideIt(t *testing.T) {
	for name, fill := range map[string]func(file string) []string{
		"restored":                func(file string) []string { return []string{"restore", file} },
		"a client made one topic": func(string) []string { return []string{"create", "orders"} },
	} {
		t.Run(name, func(t *testing.T) {
			_, file := backupWithATopic(t)
			good := contentOf(t, file)
			_, second := clitest.StartNode(t)
			clitest.MustRun(t, second, fill(file)...)

			wantOutput(t, 0, map[string]bool{"which is now " + file + ".": true}, "backup", file, "--addr", second)
			wantOutput(t, 0, map[string]bool{"warning": false}, "backup", file, "--addr", second)

			kept := filesBeside(t, file)
			if len(kept) != 1 || contentOf(t, kept[0]) != good || contentOf(t, file) == good {
				t.Errorf("the other files are %q, want one with the first backup", kept)
			}
		})
	}
}

func TestBackupReplacesThatOfItsOwnClusterOrADamagedOne(t *testing.T) {
	address, file := backupWithATopic(t)
	clitest.MustRun(t, address, "destroy", "orders")
	wantOutput(t, 0, map[string]bool{"0 topics": true, "warning": false}, "backup", file, "--addr", address)

	_, other := backupWithATopic(t)
	must(t, os.WriteFile(file, []byte(contentOf(t, other)+"damage"), 0o600))
	wantOutput(t, 0, map[string]bool{"warning": false}, "backup", file, "--addr", address)

	if kept := filesBeside(t, file); kept != nil {
		t.Errorf("kept %q", kept)
	}
}

func TestBackupOfAnEmptyClusterKeepsAnotherEmptyOneInItsDirectory(t *testing.T) {
	_, address := clitest.StartNode(t)
	file := filepath.Join(t.TempDir(), "nightly")
	clitest.MustRun(t, address, "backup", file)
	editBackupHeader(t, file, func(h *backup.Header) { h.ClusterID = "/../../outside" })

	clitest.MustRun(t, address, "backup", file)

	if kept := filesBeside(t, file); len(kept) != 1 || !strings.HasSuffix(kept[0], "outside") {
		t.Errorf("kept %q, want one file", kept)
	}
}
