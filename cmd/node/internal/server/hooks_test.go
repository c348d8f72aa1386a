package server

import (
	"testing"

	"floe/fsm"
)

func TestOnlyAMemberWithReplicaNamesIsAReplica(t *testing.T) {
	member := fsm.Member{Addresses: map[string][]string{"ice": {"tcp -h 127.0.0.1 -p 10000"}}}
	if IsReplica(member) {
		t.Error("a plain node counts as a replica")
	}
	member.Addresses["ice-replica"] = []string{"Nodes.2"} // released nodes store this key
	if !IsReplica(member) {
		t.Error("a replica counts as a plain node")
	}
}
