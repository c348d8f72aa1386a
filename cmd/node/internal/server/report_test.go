package server

import (
	"slices"
	"testing"

	"floe/cluster"
	"floe/transport/http/api"
	"floe/transport/native"
)

func TestLostStreamsOfAnUnreachableNodeAreNotListed(t *testing.T) {
	members := []cluster.MemberInfo{{ID: "n1", Role: "unreachable"}, {ID: "n10", Role: "follower"}, {ID: "n3", Role: "unreachable"}}
	want := []string{"node n1 is unreachable", native.LostStream("n10"), native.LostStream("n3")}
	all := append([]string{native.LostStream("n1"), "node n2: " + native.LostStream("n1")}, want...)
	if got := withoutLostStreams(all, members, map[string]api.NodeReport{"n3": {}}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
