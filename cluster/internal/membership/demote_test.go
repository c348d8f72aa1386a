package membership

import (
	"io"
	"testing"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

func TestJoinerThatHasCaughtUpTakesTheVoteOfOneDeadVoter(t *testing.T) {
	const promoted, moved = "AddVoter n2:7", "DemoteVoter n4, AddVoter n2:7"
	for name, test := range map[string]struct {
		nodes   string
		arrange func(*fakeCluster)
		steps   string
	}{
		"all voters run":   {"vjvv", nil, promoted},
		"one is dead":      {"vjvV", nil, moved},
		"two are dead":     {"vjvVVv", nil, moved},
		"non-voter joins":  {"vnvV", nil, ""},
		"joiner lags":      {"vjvV", func(c *fakeCluster) { c.hellos["n2"].Applied = 1 }, ""},
		"joiner is lost":   {"vjvV", func(c *fakeCluster) { c.lost["n2"] = true }, ""},
		"voter responds":   {"vjvv", func(c *fakeCluster) { c.lost["n4"] = true }, promoted},
		"voter replicates": {"vjvv", func(c *fakeCluster) { delete(c.hellos, "n4") }, promoted},
		"no quorum":        {"vjvV", func(c *fakeCluster) { c.hellos["n3"].Full = true }, ""},
		"demotion fails":   {"vjvV", failing("DemoteVoter", io.EOF), "DemoteVoter n4"},
	} {
		run(t, name, func(t *testing.T) {
			c := newCluster(t, fsm.ProgramVersion, test.nodes).arrange(test.arrange)
			c.MoveVotes = true
			c.promoteJoiners(t.Context(), c.View())
			c.wantSteps(test.steps)
		})
	}
}

func TestDeadVoterOfAnEvenNumberIsDemotedBeforeItsRemoval(t *testing.T) {
	for _, test := range []struct {
		nodes     string
		minVoters int
		steps     string
	}{{"vVvv", 3, "DemoteVoter n2"}, {"vVVvvv", 3, "DemoteVoter n2"}, {"vVvv", 4, ""}, {"vVvvv", 3, ""}, {"vvvvN", 3, ""}} {
		run(t, test.nodes, func(t *testing.T) {
			c, start := newCluster(t, fsm.ProgramVersion, test.nodes), time.Now()
			c.MoveVotes = true
			c.on["DemoteVoter"] = func() error { equal(t, "time", time.Since(start), time.Second+surplusAfter); return nil }
			c.AutoRemove(within(t, time.Minute), time.Hour, test.minVoters, new(wake.Broadcast))
			c.wantSteps(test.steps)
		})
	}
}

func TestStopDemotesADeadVoterOnlyIfThatSavesTheQuorum(t *testing.T) {
	for name, test := range map[string]struct {
		nodes   string // n2 stops
		arrange func(*fakeCluster)
		steps   string
	}{
		"2 of 4 remain":   {"vvVv", nil, "DemoteVoter n3"},
		"3 of 6 remain":   {"vvVVvv", nil, "DemoteVoter n3"},
		"3 of 4 remain":   {"vvvv", nil, ""},
		"4 of 6 remain":   {"vvVvvv", nil, ""},
		"1 of 3 remains":  {"vvV", nil, ""},
		"2 of 5 remain":   {"vvVVv", nil, ""},
		"1 of 2 remains":  {"vV", nil, ""},
		"non-voter stops": {"vnVvv", nil, ""},
	} {
		run(t, name, func(t *testing.T) {
			c := newCluster(t, fsm.ProgramVersion, test.nodes).arrange(test.arrange)
			equal(t, "error", c.prepareStop(t.Context(), "n2"), nil)
			c.wantSteps(test.steps)
		})
	}
}
