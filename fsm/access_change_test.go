package fsm_test

import (
	"errors"
	"slices"
	"testing"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

func TestChangeAccessJudgesSubscriptionsByTheFinalGrants(t *testing.T) {
	n := nodeAt(fsm.Version6)
	n.must(t, fsm.CreateTopic{Name: "A"}, fsm.SetGrant{Grant: access.Grant{Who: "cert:old"}})
	for _, owner := range []string{"10.0.0.1", "10.0.0.2", "cert:none"} {
		n.must(t, fsm.Subscribe{Topic: "A", Subscription: topics.Subscription{Identity: topics.Identity{Name: owner}, Owner: owner}})
	}
	before := n.View()
	batch := fsm.Batch{Ops: []fsm.Op{fsm.ChangeAccess{Default: "deny", Drop: []string{"cert:old"},
		Set: []access.Grant{{Who: "10.0.0.0/8"}, {Who: "10.0.0.1/32", Subscribe: []string{"A"}}, {Who: "token:later"}}}}}
	n.must(t, batch)
	wantEqual(t, "removed", len(n.last().Subscriptions), 2)
	wantEqual(t, "kept", n.View().Graph.Topic("A").Subscriptions[0].Owner, "10.0.0.1")
	wantEqual(t, "history", n.last().Name, "access default deny, grant 10.0.0.0/8, grant 10.0.0.1/32 subscribe A, grant token:later, revoke cert:old")
	n.must(t, before.Inverse(batch, n.View())...)
	wantEqual(t, "digest after the inverse", n.View().Digest(), before.Digest())
	for _, invalid := range []fsm.ChangeAccess{{Default: "maybe"}, {Set: []access.Grant{{Who: "?"}}},
		{Set: []access.Grant{{Who: "cert:twice"}, {Who: "cert:twice"}}}} {
		wantEqual(t, "refused", errors.Is(n.op(invalid).Err(), fsm.ErrGrant), true)
	}
}

func TestBatchesAreRecordedAsBeforeBelowVersion6(t *testing.T) {
	for version, want := range map[uint32][3]int{fsm.Version5: {16, 17, 0}, fsm.Version6: {16, 17, 1}} {
		n := nodeAt(version)
		parts := func(count int) int {
			return len(n.op(fsm.Batch{Ops: slices.Repeat([]fsm.Op{fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "e"}}}, count)}).Parts)
		}
		recorded := n.View().History.Len()
		wantEqual(t, "parts and history entries", [3]int{parts(16), parts(17), n.View().History.Len() - recorded}, want)
	}
}
