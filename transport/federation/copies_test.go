package federation_test

import (
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func TestGatewaysIdentifyACopyIfTheOriginalCannot(t *testing.T) {
	// The older version does not name its process, and the registered address is down in both.
	for _, version := range []uint32{fsm.Version6, fsm.Version7} {
		virtual.Test(t, func(t *testing.T) {
			west, east := twoClusters(t, version, "e1:1")
			west.do(fsm.SetGateways{ClusterID: "E", Gateways: []string{"e1:1"}})
			east.start("e2", plain)
			east.join("e2")
			east.nodes.Delete("e1:1")
			west.replica("E", version, "copy").start("copy", plain)
			f := west.start("no gateway", plain)
			_, err := f.Discover(t.Context(), "second", []string{"copy:1"})
			if text := fmt.Sprint(err); !strings.Contains(text, "second") || !strings.Contains(text, `the id of "east"`) {
				t.Errorf("version %d, the copy: %v", version, err)
			}
			if _, err := f.Discover(t.Context(), "second", []string{"e2:1"}); err != nil {
				t.Errorf("version %d, the original: %v", version, err)
			}
		})
	}
}
