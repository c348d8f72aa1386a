package failed

import (
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest/latevolume"
)

func TestDirLeavesALateVolumeUntouched(t *testing.T) {
	d, f := dirWith(t, "{}\n{}\n")
	latevolume.Mount(t, filepath.Dir(d.path))
	_, moveErr := d.Move(func(string, []byte) error { return nil })
	for name, err := range map[string]error{
		"Append": d.Append(f.Path, []byte("{}\n")), "Move": moveErr, "replace": replace(f.Path, strings.NewReader("")),
	} {
		if err == nil {
			t.Errorf("%s has succeeded", name)
		}
	}
}
