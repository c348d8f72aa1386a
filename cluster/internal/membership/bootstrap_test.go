package membership

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func lifeIn(state logstore.Phase) *lifecycle.Machine {
	return lifecycle.NewMachine("", logstore.Identity{ClusterID: "c", State: state}, false)
}

// A node that has given a promise gives no other, and does not collect promises itself, until it expires.
func TestPromisesAreExclusive(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := &Joiner{Process: lifecycle.Process{ID: "n5"}, Settings: Settings{BootstrapExpect: 3}, Life: lifeIn(logstore.New)}
		ask := func(id, nonce string) bool {
			r, err := n.ServePromise(t.Context(), id, promiseRequest{ID: id, Nonce: nonce})
			if err != nil {
				t.Error(err)
			}
			return r.Given
		}
		if ask("n7", "7") {
			t.Error("the node gave its promise to a node with a larger id")
		}
		for range 2 {
			if !ask("n2", "2") {
				t.Error("the node refused its promise, or refused to repeat it to the same process")
			}
		}
		if ask("n1", "1") || n.setCollecting(true) {
			t.Error("the node gave two promises at once")
		}
		time.Sleep(promiseTTL + time.Second)
		if !n.setCollecting(true) || ask("n1", "1") {
			t.Error("a promise did not expire, or was given while collecting")
		}
		n.setCollecting(false)
		n.Life = lifeIn(logstore.Member)
		if ask("n1", "1") {
			t.Error("a member gave a promise")
		}
	})
}

func TestBootstrapNeedsAllPromises(t *testing.T) {
	others := map[string]discovery.Hello{"n2": {Address: "h:2"}, "n3": {Address: "h:3"}}
	for _, promising := range [][]string{{}, {"h:2"}, {"h:2", "h:3"}} {
		j := &Joiner{CallAddress: func(_ context.Context, address, _ string, _ []byte) ([]byte, error) {
			return json.Marshal(promiseReply{Given: slices.Contains(promising, address)})
		}}
		if got, want := j.collectPromises(t.Context(), others, 2), len(promising) == 2; got != want {
			t.Errorf("promises from %v: enough = %v, want %v", promising, got, want)
		}
	}
}

func TestBootstrapAndJoinRespectTheVersionOfOlderReleases(t *testing.T) {
	for version := uint32(2); version <= fsm.ProgramVersion; version++ {
		j := &Joiner{Life: lifeIn(logstore.Joining), Settings: Settings{BootstrapExpect: 3, Instance: "i"}}
		j.initialVersion.Store(version)
		first := j.InitCommand()
		if _, err := (fsm.Command{Op: first}).Encode(); err != nil || (first.ExpectedVoters != 0) != (version >= 4) {
			t.Errorf("version %d: first command = %+v, error = %v", version, first, err)
		}
		recovered := &Leader{Cluster: "c#1-x"}
		if err := recovered.checkVersion(&fsm.View{}, JoinRequest{Supports: version}); (err == nil) != (version >= 3) {
			t.Errorf("version %d joins a recovered cluster: error = %v", version, err)
		}
	}
}
