package recovery

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"floe/cluster/datadir"
)

func TestCopyStateReplacesAnInterruptedCopyOfTheSameSecond(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	interrupted := datadir.BeforeRecover.Path(dir, now) + ".tmp"
	if err := os.MkdirAll(filepath.Join(interrupted, "partial"), 0o700); err != nil {
		t.Fatal(err)
	}

	saved, err := CopyState(dir, datadir.BeforeRecover, now)
	if err != nil {
		t.Fatal(err)
	}
	if exists(filepath.Join(saved, "partial")) {
		t.Error("the copy has a part of the interrupted one")
	}
}
