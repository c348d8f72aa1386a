package federation

import (
	"fmt"
	"testing"

	"floe/fsm"
)

func TestGatewaysOfALargeCluster(t *testing.T) {
	v := &fsm.View{}
	for i := range 103 {
		v.Members = append(v.Members, fsm.Member{ID: fmt.Sprint(i)})
		v.Servers = append(v.Servers, fsm.Server{ID: fmt.Sprint(i), Voter: i >= 100})
	}
	var ids []string
	for _, m := range Gateways(v, func(m fsm.Member) bool { return m.ID != "1" && m.ID != "101" }) {
		ids = append(ids, m.ID)
	}
	if got, want := fmt.Sprint(ids), "[100 102 0 2 3 4 5]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
