package web

import (
	"net/http"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// startRobots starts a node with the topic of latest.md, on which r1 is charging and r2 is parked.
func startRobots(t *testing.T) *floetest.Node {
	n := floetest.StartNode(t, "n1", "--nats-ws=:4223")
	apply(t, n, "create robot.state plain; policy set robot.state --latest")
	slice := t.TempDir() + "/Robot.ice"
	harness.WriteFile(t, slice, manualBlock(t, "latest.md", "slice"))
	n.Must("slice", "load", slice)

	publishMode := func(robot, mode string) {
		n.Must("pub", "robot.state", "--args", "--op", "mode", "--context", "floe.key="+robot, `{"name":"`+mode+`"}`)
	}
	publishMode("r1", "driving")
	publishMode("r2", "parked")
	publishMode("r1", "charging")
	return n
}

func TestPageShowsTheValuesOfAnOpenedTopic(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	runBrowser(t, "latestValues", startRobots(t), nil)
}

func TestDashboardOfTheManualShowsEarlierValuesAndFollowsThem(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := startRobots(t)
	origin, _ := serveApplication(t, http.NewServeMux())

	script := strings.Replace(manualBlock(t, "latest.md", "js"), "127.0.0.1", n.IP, 1)
	runBrowserAt(t, "latestDashboard", origin+"/", map[string]any{"script": script, "node": "http://" + n.HTTP() + "/"})
}
