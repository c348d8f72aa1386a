package spool

import (
	"os"
	"path/filepath"
	"testing"

	"floe/scripts/floetest/latevolume"
)

func TestDirLeavesALateVolumeUntouched(t *testing.T) {
	data := t.TempDir()
	path, twin := filepath.Join(data, "spool"), filepath.Join(data, "twin")
	d := Dir(path)
	if err := d.Lock(); err != nil {
		t.Fatal(err)
	}
	defer d.Unlock()
	for _, file := range []string{d.Path(manifestName), twin} {
		if err := os.WriteFile(file, []byte("volume"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	latevolume.Mount(t, data)
	_, openErr := d.Open(manifestName, os.O_WRONLY|os.O_TRUNC)
	for name, err := range map[string]error{
		"Open":                  openErr,
		"Rename":                d.Rename(manifestName, "other"),
		"Rename into a folder":  d.Rename(manifestName, "aside/other"),
		"Remove":                d.Remove(manifestName),
		"Lock of a new spool":   Dir(filepath.Join(data, "new")).Lock(),
		"Reset of a stale twin": Twinned{FS: d, Dir: path, Twin: twin}.Reset(),
	} {
		if err == nil {
			t.Errorf("%s has succeeded", name)
		}
	}
}
