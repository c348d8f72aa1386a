package logstore

import (
	"syscall"
	"testing"
)

func TestSpaceIsCountedInFragments(t *testing.T) {
	sharedFolder := syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096}
	if got := statfsUnit(&sharedFolder); got != 4096 {
		t.Errorf("got %d", got)
	}
}
