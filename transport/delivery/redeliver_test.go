package delivery

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
)

func TestRedeliveredEventReachesOnlyItsRecipientAndSurvivesAPowerCut(t *testing.T) {
	id, target := topics.Identity{Name: "s"}, topics.Identity{Name: "topic.s"}
	for key, to := range map[string]Recipient{"a/s": {id, false}, "a/link topic.s": {target, true}} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.g.subscribe("a", "other")
			run.g.Commit(fsm.Link{From: "a", Cost: 1, Remote: &topics.Remote{Identity: target}})
			a := run.Topic("a")
			a.current()
			run.g.Commit(fsm.TakeOver{Topic: "a", Subscription: run.g.View().Graph.Topic("a").Subscriptions[0]})
			if err := a.Redeliver(t.Context(), to, numberedEvent(0, 100_000)); !errors.Is(err, ErrTooLarge) {
				t.Errorf("%s, a large event: %v", key, err)
			}
			if err := a.Redeliver(t.Context(), Recipient{to.Identity, !to.Link}, event("1", nil)); !errors.Is(err, ErrReceiverGone) {
				t.Errorf("%s, the other kind of receiver: %v", key, err)
			}
			if err := a.Redeliver(t.Context(), to, event("7", map[string]string{"cost": "5"})); err != nil {
				t.Fatal(err)
			}
			run.cutPower()
			if queued := run.Total().Queued; queued != 1 {
				t.Errorf("%s: %d events are queued", key, queued)
			}
			run.expect(key, 7, 8)
		})
	}
}

func TestFailedEventNamesItsRecipient(t *testing.T) {
	r := &Receiver{name: "a", id: topics.Identity{Name: "s"}, hub: &Hub{config: Config{
		Record: func(topic string, to Recipient, _ time.Time, _ proto.Event) []byte {
			return fmt.Append(nil, topic, " ", to.Identity.Name)
		},
	}}}
	if got, err := r.record(failedEvent{Refusal: Refusal{Event: event("e", nil)}}); err != nil || string(got) != "a s" {
		t.Errorf("got %q", got)
	}
}

// A replay removes an acknowledged event from its file.
func TestRedeliveryIsRefusedIfTheSpoolCannotKeepTheEvent(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		to := Recipient{Identity: topics.Identity{Name: "s"}}
		accepted := 0
		for accepted < 100 && run.Topic("a").Redeliver(t.Context(), to, numberedEvent(accepted, 50_000)) == nil {
			accepted++
		}
		if accepted == 0 || accepted == 100 {
			t.Fatalf("%d events were accepted", accepted)
		}
		run.expect("a/s", 0, accepted)

		noSpool := start(t, Config{Cluster: run.g, Opener: newOpener()})
		if err := noSpool.Topic("a").Redeliver(t.Context(), to, event("e", nil)); !errors.Is(err, ErrNotAccepted) {
			t.Errorf("without a spool: %v", err)
		}
	})
}
