package cluster

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// A node's data volume is mounted late. The node first rejoins with an empty data directory, and is then restarted with
// its old data.
func TestNodeStartedFromReplacedDataExitsAndNoChangeIsLost(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 3, "--rejoin", "--bootstrap-expect", "3")
	c.Restart()
	c.WaitVoters(3)
	leader, stale, replaced := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	replaced.Stop()
	first := replaced.Dir
	replaced.Dir = t.TempDir()
	c.Restart()
	c.WaitVoters(3)
	stale.Stop()
	leader.Must("create", "X")
	c.Kill()

	replaced.Dir = first
	stale.Start("--join", c.Peers())
	wantExit(t, replaced.StartRefused("--join", c.Peers()), 1, "was replaced", first, "floe remove n3")
	leader.Start("--join", c.Peers())
	c.WaitVoters(3)
	for _, n := range c.Running() {
		if got := topicNames(t, n); !slices.Equal(got, []string{"X"}) {
			t.Errorf("%s: topics = %q, want X", n.ID, got)
		}
	}

	leader.Must("remove", replaced.ID) // the remedy in the message
	replaced.Start("--join", c.Peers())
	replaced.WaitStatus("a voter again", func(s api.Status) bool { return floetest.Voters(s) == 3 && s.AppliedIndex > 0 && len(s.Problems) == 0 })
}

func TestDepartedMembersLeakNoFileDescriptors(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 1)
	leader := c.Nodes[0]
	descriptors := func() int {
		_, metrics := floetest.Get(leader.HTTP(), "/metrics")
		count, _ := strconv.Atoi(regexp.MustCompile(`(?m)^process_open_fds (\d+)`).FindStringSubmatch(metrics)[1])
		return count
	}
	leader.Must("create", "first")
	before := descriptors()
	for i := range 6 {
		n := c.Add(fmt.Sprint("short", i), "--non-voter")
		n.WaitReady()
		n.Must("create", n.ID)
		if i%2 == 0 {
			n.Must("leave")
			n.AwaitEnd()
		} else {
			n.Kill()
			leader.Must("remove", n.ID)
		}
	}
	floetest.Eventually(t, floetest.Patience, func() error {
		if now := descriptors(); now > before {
			return fmt.Errorf("%d open descriptors, %d before the members came", now, before)
		}
		return nil
	})
}
