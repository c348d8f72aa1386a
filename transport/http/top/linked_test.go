package top_test

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/http/api"
)

func TestLinkedCountsTheEventsOfUnlistedSourcesOnAllNodes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, many, "n1", "n2")
		c.Must(fsm.CreateTopic{Name: "all"})
		for _, name := range numbered(many) {
			c.Must(fsm.Link{From: name, To: "all"})
		}
		c.publish("n1", 1, numbered(many)...)
		c.publish("n2", 2, numbered(many)...)

		out, got := c.top(nil)
		check(t, "all", got["all"], api.TopicTraffic{Name: "all", Linked: 3 * many, Recent: 3 * many})
		check(t, "CountsLinked", out.CountsLinked, true)
	})
}

func TestLinkedCountsTheEventsOfLinksThatAreNotListed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newCluster(t, many, "n1")
		c.Must(fsm.CreateTopic{Name: "source"})
		names := numbered(many)
		for _, name := range names {
			c.Must(fsm.Link{From: "source", To: name})
		}
		c.publish("n1", 3, "source")

		_, got := c.top(nil, names[many-1])
		check(t, "a busy target", got["t0"].Linked, uint64(3))
		check(t, "a named target", got[names[many-1]].Linked, uint64(3))
	})
}

func TestAGrantLearnsNothingOfALinkFromAHiddenTopic(t *testing.T) {
	response := func(hiddenEvents int) (out []api.Top) {
		virtual.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, "n1")
			c.Must(fsm.Link{From: "t0", To: "t2"}, fsm.Link{From: "t1", To: "t2"})
			c.publish("n1", 2, "t0")
			c.publish("n1", hiddenEvents, "t1")
			permissions := access.Grant{Who: "token:a", Subscribe: []string{"t0", "t2"}}.Permissions()
			linked, got := c.top(permissions)
			check(t, "target", got["t2"], api.TopicTraffic{Name: "t2", Linked: 2, Recent: 2})

			c.Must(fsm.DestroyTopic{Name: "t1"})
			time.Sleep(pause)
			unlinked, _ := c.top(permissions)
			out = []api.Top{linked, unlinked}
		})
		return out
	}
	check(t, "responses", response(50), response(0))
}
