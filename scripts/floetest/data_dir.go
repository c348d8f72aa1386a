package floetest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cluster/datadir"
)

// CheckDataDir fails the test if a node has left an entry in dir for which package datadir has no row.
func CheckDataDir(t testing.TB, dir string) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(dir, datadir.Identity)); err != nil {
		return // no node has used dir
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Error(err)
	}
	for _, e := range entries {
		if !datadir.Known(e.Name()) && !strings.HasSuffix(e.Name(), ".tmp") {
			t.Errorf("%s in %s has no row in the table of cluster/datadir", e.Name(), dir)
		}
	}
}
