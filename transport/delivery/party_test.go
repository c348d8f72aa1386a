package delivery

import (
	"testing"

	"floe/fsm"
	"floe/topics"
)

func TestOnlyAQueueGroupIsNamedAsOne(t *testing.T) {
	g := newGroup()
	g.create("A")
	g.Commit(fsm.Subscribe{Topic: "A", Subscription: topics.Subscription{Identity: topics.GroupIdentity("ice")}})
	for stored, want := range map[party]string{
		{kind: "subscriber", topic: "A", name: "group/removed"}: `queue group "removed" of topic "A"`,
		{kind: "subscriber", topic: "A", name: "group/ice"}:     `subscriber "group/ice" of topic "A"`,
		{kind: "subscriber", topic: "A", name: "shop/till"}:     `subscriber "shop/till" of topic "A"`,
		{kind: "link", topic: "A", name: "group/B"}:             `link "group/B" of topic "A"`,
	} {
		if got := stored.resolve(g.View()).String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	open := Owner{Kind: "subscriber", Topic: "A", Name: "group/billing", group: "billing"}
	if got, want := open.party().String(), `queue group "billing" of topic "A"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCauseOfADiscardTellsAQueueGroupFromAnIceSubscriber(t *testing.T) {
	removal := func(kind fsm.Kind, name string, group bool) *fsm.Change {
		return &fsm.Change{Kind: kind, Subscriptions: []fsm.SubscriptionChange{{Topic: "A", Identity: topics.GroupIdentity(name), Group: group}}}
	}
	past := pastRemovalsIn([]*fsm.Change{
		removal(fsm.KindDropGroup, "removed", true), removal(fsm.KindBatch, "applied", true), removal(fsm.KindUnsubscribe, "ice", false),
	})
	for label, want := range map[string]string{
		"group/removed":   "the queue group was removed",
		"group/applied":   "the queue group was removed (apply)",
		"group/forgotten": "the queue group was removed",
		"group/ice":       "the subscription was removed (unsubscribe)",
	} {
		got, _ := past.cause(Discard{Topic: "A", Receiver: label, Durable: true, Cause: ErrReceiverGone})
		if got != want {
			t.Errorf("%s: got %q, want %q", label, got, want)
		}
	}
}
