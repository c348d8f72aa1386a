package ops

import (
	"errors"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

func TestTrafficReadiness(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 3)
	n := c.Nodes[0]
	ready := func(exit int, reason string, flags ...string) {
		t.Helper()
		floetest.Eventually(t, floetest.Patience, func() error {
			if o := n.Floe(append([]string{"ready"}, flags...)...); o.Exit != exit || !strings.Contains(o.Stderr, reason) {
				return errors.New(o.String())
			}
			return nil
		})
	}
	warned := func(s api.Status) bool {
		return strings.Contains(strings.Join(s.Problems, "\n"), "no further failure can be tolerated")
	}
	for _, node := range c.Nodes {
		node.Start("--join", c.Peers(), "--bootstrap-expect", "3")
		if node == n {
			n.WaitAnswering()
			ready(4, "not a member", "--traffic")
		}
	}
	c.WaitVoters(3)
	ready(0, "")
	n.WaitStatus("without a warning", func(s api.Status) bool { return !warned(s) })

	n.Must("drain")
	ready(4, "draining", "--traffic")
	n.Must("drain", "--undo")

	c.Nodes[2].Kill()
	n.WaitStatus("with a warning", warned)
	c.Nodes[1].Kill()
	ready(4, "no leader")
	ready(0, "", "--traffic")
}
