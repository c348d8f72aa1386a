package topics_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/topics"
)

func TestIceSubscriberWithTheIdentityOfAGroupIsNoGroup(t *testing.T) {
	g, err := topics.Restore("I", 3, []topics.Topic{{ID: 1, Name: "orders", Subscriptions: []topics.Subscription{
		{Identity: topics.GroupIdentity("billing"), Group: "billing", Serial: 2},
		{Identity: topics.GroupIdentity("namesake"), Proxy: []byte{1}, Serial: 3},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"billing": true, "namesake": false, "absent": false} {
		if got := g.HasGroup("orders", name); got != want {
			t.Errorf("HasGroup(%q) = %t, want %t", name, got, want)
		}
	}
	if g.HasGroup("absent", "billing") {
		t.Error("a topic that does not exist has a group")
	}
	if diff := cmp.Diff([]string{"billing"}, g.Topic("orders").Groups()); diff != "" {
		t.Errorf("groups (-want +got):\n%s", diff)
	}
}
