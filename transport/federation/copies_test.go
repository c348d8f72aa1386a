package federation_test

import (
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func TestGatewaysIdentifyACopyIfTheOriginalCannot(t *testing.T) {
	// The registered address is down.
	virtual.Test(t, func(t *testing.T) {
		west, east := twoClusters(t, "e1:1")
		west.do(fsm.SetGateways{ClusterID: "E", Gateways: []string{"e1:1"}})
		east.start("e2", plain)
		east.join("e2")
		east.nodes.Delete("e1:1")
		west.replica("E", "copy").start("copy", plain)
		f := west.start("no gateway", plain)
		_, err := f.Discover(t.Context(), "second", []string{"copy:1"})
		if text := fmt.Sprint(err); !strings.Contains(text, "second") || !strings.Contains(text, `the id of "east"`) {
			t.Errorf("the copy: %v", err)
		}
		if _, err := f.Discover(t.Context(), "second", []string{"e2:1"}); err != nil {
			t.Errorf("the original: %v", err)
		}
	})
}
