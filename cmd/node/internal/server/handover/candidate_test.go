package handover

import (
	"testing"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
)

func TestBestTakerWeighsOrderThenScarceRoomThenTimeAsVoter(t *testing.T) {
	c := fakecluster.New(fsm.New(fsm.Config{}))
	for _, op := range []fsm.Op{fsm.Init{ClusterID: "c"}, fsm.RaiseVersion{Version: fsm.ProgramVersion}} {
		if _, err := c.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
	for _, voters := range [][]raft.ServerID{{"returned"}, {"returned", "old", "twin"}, {"old", "twin"}, {"old", "twin", "returned"}} {
		servers := []raft.Server{{ID: "non-voter", Suffrage: raft.Nonvoter}}
		for _, id := range voters {
			servers = append(servers, raft.Server{ID: id, Suffrage: raft.Voter})
		}
		c.State.StoreConfiguration(c.View().Index+1, raft.Configuration{Servers: servers})
	}
	for name, pair := range map[string]struct{ better, worse candidate }{
		"longer a voter":  {candidate{"old", 50, 0}, candidate{"returned", 100, 0}},
		"a voter":         {candidate{"returned", 50, 0}, candidate{"non-voter", 100, 0}},
		"far more room":   {candidate{"returned", 100, 0}, candidate{"old", 49, 0}},
		"more room":       {candidate{"twin", 100, 0}, candidate{"old", 99, 0}},
		"keeps the order": {candidate{"non-voter", 1, 0}, candidate{"old", 100, 1}},
	} {
		for _, all := range [][]candidate{{pair.better, pair.worse}, {pair.worse, pair.better}} {
			if got := bestTaker(all, c.View()); got != pair.better.id {
				t.Errorf("%s: chose %s", name, got)
			}
		}
	}
}
