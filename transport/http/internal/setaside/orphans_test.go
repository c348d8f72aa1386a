package setaside

import (
	"context"
	"errors"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/internal/failed"
)

// idleSender never takes an event.
type idleSender struct{}

func (idleSender) Ready(*delivery.Burst)      {}
func (idleSender) Urge()                      {}
func (idleSender) Close()                     {}
func (idleSender) HandoverNote(string) []byte { return nil }

func (s idleSender) Link(*delivery.Receiver, *topics.Topic, *topics.Link) delivery.Sender { return s }

func (s idleSender) Subscriber(*delivery.Receiver, *topics.Topic, *topics.Subscription) delivery.Sender {
	return s
}

var subscription = fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Category: "shop", Name: "s"}}}

// newOrphanFixture has two events of the pruned subscriber shop/s of topic a. It returns their entry in the list.
func newOrphanFixture(t *testing.T) (*fixture, api.FailedFile) {
	f := newFixture(t, line("a", "x"))
	budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 1 << 20})
	if err := budget.Open(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(budget.Close)
	hub := delivery.New(delivery.Config{Cluster: f.group, Opener: idleSender{}, Budget: budget,
		Record: func(string, delivery.Recipient, time.Time, proto.Event) []byte { return []byte("{}\n") }})
	f.Orphans = hub

	f.commit(fsm.CreateTopic{Name: "a"})
	f.commit(subscription)
	for range 2 {
		ev, err := delivery.EventFrom(&proto.Event{Operation: []byte("e"), Context: proto.NewContext(nil),
			Encaps: proto.EndEncapsulation(proto.BeginEncapsulation(nil, proto.Encoding11))})
		if err == nil {
			err = hub.Topic("a").PublishAndConfirm(t.Context(), ev)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	f.commit(fsm.Batch{Ops: []fsm.Op{fsm.Unsubscribe{Topic: "a", Identity: subscription.Subscription.Identity}}})

	file := f.files()[0]
	f.listed = Selection{Topic: file.Topic, Span: failed.Span{ID: file.ID, From: file.From, To: file.To}}
	return f, file
}

func TestOrphanIsListedAndReadLikeAFile(t *testing.T) {
	f, file := newOrphanFixture(t)
	if *file.Topic != "a" || file.Receiver != "shop/s" || file.Cause != "removed" || file.Events != 2 || file.Link {
		t.Errorf("listed %+v", file)
	}
	if part, err := f.read(t.Context(), f.listed); string(part.Data) != "{}\n{}\n" || !part.Last || err != nil {
		t.Errorf("read %+v, %v", part, err)
	}
}

func TestOrphanIsOnlyForARequestThatNamesItsTopicAndItsEnd(t *testing.T) {
	f, _ := newOrphanFixture(t)
	f.commit(subscription)
	otherTopic, part := f.listed, f.listed
	otherTopic.Topic = new("b")
	part.To = 3

	if data, err := f.read(t.Context(), otherTopic); len(data.Data) > 0 || err != errOtherTopic {
		t.Errorf("read %q, %v", data.Data, err)
	}
	for _, s := range []Selection{otherTopic, part} {
		_, replayErr := f.replay(t.Context(), s, time.Second)
		_, discardErr := f.discard(t.Context(), s, time.Second)
		if replayErr == nil || discardErr == nil || len(f.files()) != 2 {
			t.Errorf("%+v: %v, %v", s, replayErr, discardErr)
		}
	}
}

func TestOrphanWaitsForAPresentSubscriberOfADurableTopic(t *testing.T) {
	f, _ := newOrphanFixture(t)
	refused := func(want api.Kind) {
		t.Helper()
		_, err := f.replay(t.Context(), f.listed, time.Second)
		if got, ok := errors.AsType[*api.Error](err); !ok || got.Kind != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}

	refused(api.NoSubscriber)
	f.commit(fsm.DestroyTopic{Name: "a"})
	refused(api.NoSuchTopic)
	f.commit(fsm.CreateTopic{Name: "a"})
	f.commit(subscription)
	f.commit(fsm.DropPolicy{Pattern: ">"})
	refused(api.NoSuchPolicy)
	f.commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}})
	present := f.CheckPresent
	f.CheckPresent = func(context.Context, api.Publish) error { return &api.Error{Kind: api.Timeout} }
	refused(api.Timeout)

	f.CheckPresent = present
	if removed, err := f.replay(t.Context(), f.listed, time.Second); removed != (api.FailedRemoved{Events: 2}) || err != nil {
		t.Errorf("got %+v, %v", removed, err)
	}
}
