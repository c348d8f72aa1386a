package admin

import (
	"testing"

	"floe/topics"
	"floe/transport/delivery"
)

func TestSubscriberMapNamesAGroupByItsIdentity(t *testing.T) {
	topic := &topics.Topic{Subscriptions: []topics.Subscription{{Identity: topics.GroupIdentity("billing"), Group: "billing"}}}
	all := subscribers(topics.New("IceStorm"), topic, delivery.TopicStats{})
	if len(all) != 1 || all[0].attributes["identity"] != "group/billing" {
		t.Errorf("samples = %+v", all)
	}
}
