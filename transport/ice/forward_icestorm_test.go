package ice

import (
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/client"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
)

func TestForwardOfAnIceStormGetsNoOfferAndAnOrdinaryRefusal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t, "IceStorm", makeTopics("a")...)
		g.must(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}},
			fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}})
		budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 1 << 20})
		defer budget.Close()
		hub, dedupe := delivery.New(delivery.Config{Cluster: g, Opener: stalledSenders{}, Budget: budget}), client.NewDedupe(0)
		c := startService(t, g, func(c *Config) { c.Hub, c.Dedupe, c.InOrder = FromHub(hub), dedupe, dedupe.InOrder }).dial(t)
		target := proto.AppendTarget(nil, obj("IceStorm", "a.link"), "")
		message := proto.AppendForward(nil, 1, target, nil, []proto.Event{{Operation: make([]byte, 100<<10)}})
		for accepted := range 20 {
			c.send(message)
			var r proto.Reply
			b, err := c.message()
			if err != nil || proto.ParseReply(b[proto.HeaderSize:], &r) != nil {
				t.Fatalf("% x, %v", b, err)
			}
			if full := accepted > 0 && r.Status == proto.StatusUnknownException; full {
				return
			}
			if r.Status != proto.StatusOK || linkkey.ParseOffer(r.Encaps) != 0 {
				t.Fatalf("reply after %d messages: %+v", accepted, r)
			}
		}
		t.Error("the full spool refused no message")
	})
}
