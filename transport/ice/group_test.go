package ice

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

func TestDestroyIsRefusedWhileTheTopicHasAQueueGroup(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("orders")...), nil)
		f.group.must(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "orders", Durable: true, Keep: fsm.DefaultKeep}},
			fsm.AddGroup{Topic: "orders", Name: "billing"}, subscription("orders", "c/d", "s"))
		c, orders := f.dial(t), obj("IceStorm", "topic.orders")

		r := c.call(orders, "destroy", 0, nil)
		if r.Status != proto.StatusUnknownException || !strings.Contains(r.Err().Error(), "floe destroy") {
			t.Errorf("got %v, want a refusal that names floe destroy", r.Err())
		}
		if !f.group.View().Graph.HasGroup("orders", "billing") {
			t.Fatal("the group is gone")
		}

		f.group.must(t, fsm.DropGroup{Topic: "orders", Name: "billing"})
		c.result(orders, "destroy", 0, nil)
		if f.group.View().Graph.Topic("orders") != nil {
			t.Error("a durable topic with only an Ice subscriber was not destroyed")
		}
	})
}
