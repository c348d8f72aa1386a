package membership

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

func TestLeadershipIsOfferedOnlyToAVoterThatHasCaughtUp(t *testing.T) {
	const once, thrice, wait = "Offer n2", "Offer n2, Offer n2, Offer n2", transferAttempts * time.Second
	behind := func(n uint64) func(*fakeCluster) { return func(c *fakeCluster) { c.hellos["n2"].Applied -= n } }
	for name, test := range map[string]struct {
		nodes, to  string
		arrange    func(*fakeCluster)
		steps, err string
		takes      time.Duration
	}{
		"named":        {"vvv", "n3", nil, "Offer n3", "", 0},
		"best":         {"vvnVvvvvv", "", behind(1), "Offer n5", "", 0},
		"only voter":   {"vn", "", nil, "", "is the only voter", 0},
		"others down":  {"vV", "", nil, "", "no other voter answers", 0},
		"leader":       {"vv", "n1", nil, "", rpc.CodeUnchanged, 0},
		"unknown":      {"v", "n2", nil, "", rpc.CodeUnknownNode, 0},
		"non-voter":    {"vn", "n2", nil, "", rpc.CodeNotVoter, 0},
		"down":         {"vV", "n2", nil, "", "does not answer", 0},
		"far behind":   {"vv", "n2", behind(maxTransferLag + 1), "", "is 1025 entries behind", 0},
		"stays behind": {"vv", "n2", behind(maxTransferLag), "", "is 1024 entries behind", wait},
		"catches up": {"vv", "n2", func(c *fakeCluster) {
			behind(4)(c)
			c.on["Poll"] = func() error { c.hellos["n2"].Applied++; return nil }
		}, once, "", 20 * time.Millisecond},
		"halted":         {"vv", "n2", func(c *fakeCluster) { c.hellos["n2"].Halted = true }, "", "stopped applying", 0},
		"full":           {"vv", "n2", func(c *fakeCluster) { c.hellos["n2"].Full = true }, "", "no disk space", wait},
		"cannot store":   {"vv", "n2", func(c *fakeCluster) { c.hellos["n2"].CannotStore = "hangs" }, "", "hangs", wait},
		"stopping":       {"vv", "", func(c *fakeCluster) { c.hellos["n2"].CannotStore = discovery.Stopping }, "", "is stopping", 0},
		"offers fail":    {"vv", "n2", failing("Offer", io.EOF), thrice, "stays with n1: EOF", 0},
		"other transfer": {"vv", "n2", failing("Offer", raft.ErrLeadershipTransferInProgress), thrice, rpc.CodeUnchanged, wait / 2},
		"Raft is busy":   {"vv", "n2", failing("Offer", raft.ErrEnqueueTimeout), thrice, rpc.CodeUnchanged, wait / 2},
		"stalled":        {"vv", "n2", func(c *fakeCluster) { failing("Offer", io.EOF)(c); c.stalled = true }, once, "no progress", wait},
		"deposed":        {"vv", "n2", func(c *fakeCluster) { failing("Offer", io.EOF)(c); behind(1)(c); c.deposed = true }, once, "", 0},
		"out of time": {"vv", "n2", func(c *fakeCluster) {
			c.on["Offer"] = func() error { time.Sleep(time.Hour); return io.EOF }
		}, once, rpc.CodeUnchanged, time.Hour},
	} {
		run(t, name, func(t *testing.T) {
			c, start := newCluster(t, fsm.ProgramVersion, test.nodes).arrange(test.arrange), time.Now()
			wantError(t, c.transfer(within(t, time.Minute), test.to), test.err)
			c.wantSteps(test.steps)
			equal(t, "duration", time.Since(start), test.takes)
		})
	}
}

func TestYieldNeedsASuccessorThatCanStoreChanges(t *testing.T) {
	for name, test := range map[string]struct {
		arrange    func(*fakeCluster)
		steps, log string
	}{
		"healthy": {nil, "Offer n2", ""},
		"down":    {failing("Poll", io.EOF), "", ""},
		"full":    {func(c *fakeCluster) { c.hellos["n2"].Full = true }, "", ""},
		"behind":  {func(c *fakeCluster) { c.hellos["n2"].Applied-- }, "", "transfer failed"},
		"not caught up": {func(c *fakeCluster) {
			c.hellos["n2"].CannotStore, c.Halted = "catching up", func() bool { return false }
		}, "", ""},
		"not caught up with a halted leader": {func(c *fakeCluster) {
			c.hellos["n2"].CannotStore, c.Halted = "catching up", func() bool { return true }
		}, "Offer n2", ""},
		"full, with a halted leader": {func(c *fakeCluster) {
			c.hellos["n2"].Full, c.Halted = true, func() bool { return true }
		}, "", ""},
	} {
		run(t, name, func(t *testing.T) {
			c := newCluster(t, fsm.ProgramVersion, "vv").arrange(test.arrange)
			c.Yield(t.Context())
			c.wantSteps(test.steps)
			wantText(t, "log", c.log.String(), test.log)
		})
	}
}

func TestSuccessorsAreRankedByHealthThenProgress(t *testing.T) {
	ranked := []discovery.Hello{
		{ID: "z", Applied: 2}, {ID: "a", Applied: 1}, {ID: "b", Applied: 1}, {Applied: 3, Draining: true},
		{Applied: 4, Unverified: true}, {Applied: 5, CannotStore: "slow"}, {Applied: 6, Full: true}, {Applied: 7, Halted: true},
	}
	for i, a := range ranked {
		for j, b := range ranked {
			if got := betterSuccessor(a, b); got != (i < j) {
				t.Errorf("rank %d is better than rank %d: %v", i, j, got)
			}
		}
	}
}
