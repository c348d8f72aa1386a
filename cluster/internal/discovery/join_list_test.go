package discovery

import (
	"testing"

	"floe/cluster/logstore"
)

func TestJoinAddressIsAProblemWhileItLeadsToAnotherCluster(t *testing.T) {
	foreign := foreignJoins{}
	for i, round := range []struct {
		target, cluster string
		state           logstore.Phase
		want            bool
	}{
		{"voter:1", "theirs", logstore.Member, false},
		{"join:1", "theirs", logstore.Joining, false},
		{"join:1", "theirs", logstore.Member, true},
		{"voter:1", "ours", logstore.Member, true},
		{"join:1", "ours", logstore.Member, false},
	} {
		probes := []Probe{{Target: round.target, Hello: Hello{Cluster: round.cluster, State: round.state}}}
		if got := foreign.update([]string{"join:1"}, "ours", []string{round.target}, probes); (got != "") != round.want {
			t.Errorf("round %d: problem = %q", i, got)
		}
	}
}
