package cluster

import (
	"errors"
	"strconv"
	"testing"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/logstore"
	"floe/fsm"
)

func TestMemberThatReplaysItsLogMayNotJoinAnotherCluster(t *testing.T) {
	for name, tt := range map[string]struct {
		joinedAt uint64
		want     error
	}{
		"the only node":  {joinedAt: 0},
		"a later member": {joinedAt: 50, want: &Refused{Code: CodeOtherCluster}},
	} {
		state := fsm.New(fsm.Config{})
		state.StoreConfiguration(1, raft.Configuration{Servers: []raft.Server{{ID: "n1"}}})
		identity := logstore.Identity{ClusterID: "own", Incarnation: strconv.FormatUint(lifecycle.NewIncarnation(tt.joinedAt), 10)}
		n := &Node{state: state, life: lifecycle.NewMachine(t.TempDir(), identity, false)}

		err := n.checkMayJoin(lifecycle.Member, "other:7400", discovery.Hello{Cluster: "other"})
		if !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
	}
}
