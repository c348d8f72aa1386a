package cluster

import (
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
)

func TestStopWaitKeepsANeededVoterRunning(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, "--stop-wait", "1h")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n3.Kill()
	c.WaitLeader()
	n2.Signal(syscall.SIGTERM)
	n2.WaitLog("waiting to stop")
	n1.Must("create", "A")
	n3.Start("--join", c.Peers())
	wantExit(t, n2.AwaitEnd(), 0)

	c.WaitLeader()
	n3.Signal(syscall.SIGTERM)
	n3.WaitLog("waiting to stop")
	n3.Must("create", "B")
	n3.Must("settings", "stop-wait", "off")
	wantExit(t, n3.AwaitEnd(), 0)
}
