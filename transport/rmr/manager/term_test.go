package manager

import (
	"testing"
	"time"

	"floe/cluster"
	"floe/fsm"
)

var _ termProposer = (*cluster.Node)(nil)

func TestLeasesCountFromTheStartOfATerm(t *testing.T) {
	const lease = time.Second
	v := &fsm.View{Servers: []fsm.Server{{ID: "n2"}, {ID: "n3"}}}
	r, now := newLeaseTracker(), time.Now()
	r.setLeading(true, now)
	r.enterTerm(1, now)
	r.plan(v, now, lease, lease)
	r.recordResignation("n3")

	now = now.Add(time.Minute) // another node was the leader meanwhile, unnoticed
	r.enterTerm(3, now)
	if out := r.plan(v, now.Add(lease), lease, lease).Out; len(out) != 0 {
		t.Errorf("%v are out while their leases may be valid", out)
	}
	if out := r.plan(v, now.Add(lease+1), lease, lease).Out; len(out) != 2 {
		t.Errorf("out after the leases have expired: %v", out)
	}
}
