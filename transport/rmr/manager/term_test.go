package manager

import (
	"testing"
	"time"

	"floe/cluster"
	"floe/fsm"
)

var _ termed = (*cluster.Node)(nil)

func TestLeasesCountFromTheStartOfATerm(t *testing.T) {
	const lease = time.Second
	v := &fsm.View{Servers: []fsm.Server{{ID: "n2"}, {ID: "n3"}}}
	r, now := newRoll(), time.Now()
	r.leads(true, now)
	r.enters(1, now)
	r.serving(v, now, lease, lease)
	r.resign("n3")

	now = now.Add(time.Minute) // another node has led in between, unseen
	r.enters(3, now)
	if out := r.serving(v, now.Add(lease), lease, lease).Out; len(out) != 0 {
		t.Errorf("%v are out while their leases may be valid", out)
	}
	if out := r.serving(v, now.Add(lease+1), lease, lease).Out; len(out) != 2 {
		t.Errorf("out after the leases have expired: %v", out)
	}
}
