package ice

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/client"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
)

func TestDuplicateForwardIsDeliveredOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), func(c *Config) { c.Dedupe = client.NewDedupe(0) })
		c := f.dial(t)
		target := proto.AppendTarget(nil, obj("IceStorm", "a.link"), "")
		events := []proto.Event{{Operation: []byte("one")}, {Operation: []byte("two")}}
		for _, seq := range []string{"1", "1", "2"} {
			c.send(proto.AppendForward(nil, 7, target, proto.NewContext(map[string]string{"floe.origin": "o", "floe.seq": seq}), events))
			if b, err := c.message(); err != nil || b[18] != 0 {
				t.Fatalf("% x, %v", b, err)
			}
		}
		if got := f.hub.list(); len(got) != 4 {
			t.Errorf("got %d events, want 4: %v", len(got), got)
		}
	})
}

func TestForwardToDestroyedTopicGetsObjectNotExist(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), nil)
		c := f.dial(t)
		for _, want := range []proto.Status{proto.StatusOK, proto.StatusObjectNotExist} {
			c.send(proto.AppendForward(nil, 1, proto.AppendTarget(nil, obj("IceStorm", "a.link"), ""), nil, []proto.Event{{Operation: []byte("x")}}))
			if b, err := c.message(); err != nil || proto.Status(b[18]) != want {
				t.Errorf("% x, %v, want %v", b, err, want)
			}
			if want == proto.StatusOK {
				f.group.must(t, fsm.DestroyTopic{Name: "a"})
			}
		}
	})
}

// A forward request that announces 2^30 events is rejected without allocating memory for them.
func TestForwardWithHugeCountIsRejected(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), nil)
		c := f.dial(t)
		r := c.call(obj("IceStorm", "a.link"), "forward", 0, func(dst []byte) []byte { return append(dst, 255, 0, 0, 0, 0x40) })
		if r.Status != proto.StatusUnknownLocalException {
			t.Errorf("got %v", r.Status)
		}
		c.result(manager, "ice_ping", 0, nil)
	})
}

// forwardNumbered sends one event as another floe cluster would, and returns the reply.
func forwardNumbered(t *testing.T, send func([]byte), receive func() ([]byte, error), seq, after string) (r proto.Reply) {
	t.Helper()
	context := map[string]string{linkkey.Origin: "o", linkkey.Sequence: seq}
	if after != "" {
		context[linkkey.After] = after
	}
	target := proto.AppendTarget(nil, obj("IceStorm", "a.link"), "")
	send(proto.AppendForward(nil, 1, target, proto.NewContext(context), []proto.Event{{Operation: []byte("op")}}))
	b, err := receive()
	if err != nil || proto.ParseReply(b[proto.HeaderSize:], &r) != nil {
		t.Fatalf("% x, %v", b, err)
	}
	return r
}

func TestPipelinedForwardsAreStoredInOrderAndAgainAfterAFailedSync(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, dir := newGroup(t, "IceStorm", makeTopics("a")...), filepath.Join(t.TempDir(), "spool")
		g.must(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}},
			fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}})
		budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: dir, SpoolBytes: 1 << 20})
		defer budget.Close()
		hub, dedupe := delivery.New(delivery.Config{Cluster: g, Opener: stalledSenders{}, Budget: budget}), client.NewDedupe(0)
		c := startService(t, g, func(c *Config) {
			c.Hub, c.Dedupe, c.InOrder, c.Server.MessageSizeMax = FromHub(hub), dedupe, dedupe.InOrder, 5000
		}).dial(t)
		expect := func(seq, after string, status proto.Status, offer int, queued uint64) {
			t.Helper()
			r := forwardNumbered(t, c.send, c.message, seq, after)
			if got := hub.Stats().Total.Offered; r.Status != status || linkkey.ParseOffer(r.Encaps) != offer || got != queued {
				t.Errorf("reply %+v with %d events queued; want %v, an offer of %d, and %d", r, got, status, offer, queued)
			}
		}
		expect("1", "", proto.StatusOK, 5000, 1)
		expect("3", "2", linkkey.StatusNotNow, 0, 1)
		expect("2", "1", proto.StatusOK, 5000, 2)
		expect("2", "", proto.StatusOK, 5000, 2)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		expect("3", "2", proto.StatusUnknownException, 0, 3)
		expect("3", "", linkkey.StatusNotNow, 0, 3)
		time.Sleep(3 * time.Second)
		expect("3", "", proto.StatusOK, 5000, 4)
		expect("3", "", proto.StatusOK, 5000, 4)
		expect("4", "3", proto.StatusOK, 5000, 5)
	})
}
