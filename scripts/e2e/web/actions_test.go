package web

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

func TestPageActsOnWhatItShowed(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	var script strings.Builder
	for i := range 200 {
		fmt.Fprintf(&script, "create t%03d\n", i)
	}
	script.WriteString("policy set t000 --durable; group add t000 billing")

	for _, story := range []string{"chosenRow", "editedFile", "outdatedPlan", "lateResponses", "linkReport"} {
		t.Run(story, func(t *testing.T) {
			n := floetest.StartNode(t, "n1")
			apply(t, n, script.String())
			runBrowser(t, story, n, map[string]any{"file": filepath.Join(t.TempDir(), "routes.txt")})
		})
	}
}

func TestPageNamesTheNodeWhoseBacklogIsUnknown(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	nodes := floetest.StartCluster(t, 3).Nodes
	apply(t, nodes[0], "create orders; policy set orders --durable; group add orders billing")
	nodes[2].Must("pub", "orders", "x")
	nodes[2].Kill()
	floetest.Eventually(t, floetest.Patience, func() error {
		_, err := nodes[1].Client(floetest.Patience).Topics(t.Context())
		return err
	})

	runBrowser(t, "uncountedBacklog", nodes[1], nil)
}
