package atomicfile

import (
	"path/filepath"
	"testing"

	"floe/scripts/floetest/latevolume"
)

func TestWriteLeavesALateVolumeUntouched(t *testing.T) {
	dir := t.TempDir()
	latevolume.Mount(t, dir)
	if err := Write(filepath.Join(dir, "file"), nil); err == nil {
		t.Error("Write has succeeded")
	}
}
