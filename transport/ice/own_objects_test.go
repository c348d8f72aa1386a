package ice

import (
	"strings"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

func TestAdapterOfNamesTheAdapterOfExistingObjects(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "I", makeTopics("a")...), func(c *Config) {
			c.Manager.Registration, c.Publish.Registration = Adapter{ID: "M1", ReplicaGroup: "M"}, Adapter{ID: "P1"}
		})
		for name, want := range map[string]string{"TopicManager": "M", "topic.a": "M", "a.publish": "P1", "topic.b": "", "x": ""} {
			if got := f.AdapterOf(obj("I", name)); got != want {
				t.Errorf("%s is at %q, want %q", name, got, want)
			}
		}
	})
}

func TestQoSCheckFollowsTheVersion(t *testing.T) {
	for _, strict := range []bool{false, true} {
		for setting, want := range map[string]bool{"retryCount=abc": !strict, "retryCount= -2": true, "locatorCacheTimeout=-2": strict} {
			key, value, _ := strings.Cut(setting, "=")
			if err := checkQoS(map[string]string{key: value}, proto.Twoway, strict); (err == nil) != want {
				t.Errorf("%s, strict %t: %v", setting, strict, err)
			}
		}
	}
}
