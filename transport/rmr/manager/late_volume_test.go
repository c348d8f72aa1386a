package manager

import (
	"path/filepath"
	"testing"

	"floe/scripts/floetest/latevolume"
)

func TestRegistrationLeavesALateVolumeUntouched(t *testing.T) {
	data := t.TempDir()
	latevolume.Mount(t, data)
	if _, err := (pending{}).write(filepath.Join(data, "pending-apps")); err == nil {
		t.Error("the write has succeeded")
	}
}
