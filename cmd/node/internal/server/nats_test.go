package server

import (
	"math"
	"testing"
)

func TestNATSConnectionsLeaveDescriptorsToOthers(t *testing.T) {
	for descriptors, want := range map[uint64]int{1024: 768, 20_000: 15_000, 65_536: 57_344, math.MaxUint64: 65_536} {
		if got := natsConnections(65_536, descriptors); got != want {
			t.Errorf("connections with %d descriptors = %d, want %d", descriptors, got, want)
		}
	}
}
