package ice

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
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
			g.must(t, fsm.RaiseVersion{Version: fsm.Version6}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}},
				fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}})
			budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: dir, SpoolBytes: 1 << 20})
			defer budget.Close()
			hub := delivery.New(delivery.Config{Group: g, Opener: stalledSenders{}, Budget: budget})
			c := startFace(t, g, func(c *Config) { c.Hub, c.Dedupe = FromHub(hub), client.NewDedupe(0) }).dial(t)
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
