package ice

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/client"
	"floe/transport/ice/proto"
)

// stalledSenders take no events.
type stalledSenders struct{ delivery.Opener }

func (s stalledSenders) Subscriber(*delivery.Receiver, *topics.Topic, *topics.Subscription) delivery.Sender {
	return s
}
func (stalledSenders) Ready(*delivery.Burst) {}
func (stalledSenders) Urge()                 {}
func (stalledSenders) Close()                {}

func TestRepliesAcknowledgeOnlyStoredEventsOfDurableTopics(t *testing.T) {
	publish := func(string) []byte { return request(1, obj("IceStorm", "a.publish"), "op", 0, nil) }
	forward := func(seq string) []byte {
		return proto.AppendForward(nil, 1, proto.AppendTarget(nil, obj("IceStorm", "a.link"), ""),
			proto.NewContext(map[string]string{"floe.origin": "o", "floe.seq": seq}), []proto.Event{{Operation: []byte("op")}})
	}
	for _, message := range []func(seq string) []byte{publish, forward} {
		memnet.Test(t, func(t *testing.T) {
			g, dir := newGroup(t, "IceStorm", makeTopics("a", "b")...), filepath.Join(t.TempDir(), "spool")
			g.must(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}},
				fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}})
			budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: dir, SpoolBytes: 1 << 20})
			defer budget.Close()
			hub := delivery.New(delivery.Config{Cluster: g, Opener: stalledSenders{}, Budget: budget})
			c := startService(t, g, func(c *Config) { c.Hub, c.Dedupe = FromHub(hub), client.NewDedupe(0) }).dial(t)
			expect := func(seq, problem string, offered uint64) {
				t.Helper()
				c.send(append(message(seq), request(2, obj("IceStorm", "b.publish"), "op", 0, nil)...))
				for _, want := range []string{problem, ""} { // the ordinary topic is not affected
					if b, err := c.message(); err != nil || (b[18] == 0) != (want == "") || !strings.Contains(string(b), want) {
						t.Fatalf("reply %q, %v; want %q", b, err, want)
					}
				}
				if got := hub.Stats().Total.Offered; got != offered {
					t.Errorf("%d events were queued, want %d", got, offered)
				}
			}
			expect("1", "", 1)
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
			expect("2", delivery.ErrNotSynced.Error(), 2)
			expect("3", delivery.ErrNotAccepted.Error(), 2)
			time.Sleep(3 * time.Second)
			expect("3", "", 3)
		})
	}
}

func TestPublisherIsSentAwayOnlyFromABadDiskAndToANodeWithRoom(t *testing.T) {
	for name, c := range map[string]struct {
		spoolBytes int64
		room       bool
		want       proto.MessageType
	}{
		"a bad disk":      {1 << 20, true, proto.MessageCloseConnection},
		"only bad disks":  {1 << 20, false, proto.MessageReply},
		"another refusal": {0, true, proto.MessageReply},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g, dir := newGroup(t, "IceStorm", makeTopics("a")...), filepath.Join(t.TempDir(), "spool")
			g.must(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}},
				fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}})
			budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: dir, SpoolBytes: c.spoolBytes})
			defer budget.Close()
			publisher := startService(t, g, func(config *Config) {
				config.Hub = FromHub(delivery.New(delivery.Config{Cluster: g, Opener: stalledSenders{}, Budget: budget}))
				config.RoomElsewhere = func(context.Context) bool { return c.room }
			}).dial(t)
			publish := func(want proto.MessageType) {
				t.Helper()
				publisher.send(request(1, obj("IceStorm", "a.publish"), "op", 0, nil))
				if b, err := publisher.message(); err != nil || proto.MessageType(b[8]) != want {
					t.Fatalf("got %q, %v; want a message of type %v", b, err, want)
				}
			}
			publish(proto.MessageReply)
			virtual.Wait()
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
			publish(proto.MessageReply) // the outcome of a failed sync is unknown, so the client must not repeat it
			publish(c.want)
		})
	}
}
