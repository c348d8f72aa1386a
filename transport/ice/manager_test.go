package ice

import (
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

func TestCreateOrRetrieveIsIdempotent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm"), nil)
		c := f.dial(t)
		for range 2 {
			d := c.result(manager, "createOrRetrieve", proto.ModeNormal, str("x"))
			if p := d.Proxy(); p.Identity != obj("IceStorm", "topic.x") || d.Finish() != nil {
				t.Errorf("got %v", p.String())
			}
		}
		f.group.Fail(errNoQuorum)
		c.result(manager, "createOrRetrieve", proto.ModeNormal, str("x"))
		r := c.call(manager, "createOrRetrieve", proto.ModeNormal, str("y"))
		if r.Status != proto.StatusUnknownException || r.Text != errNoQuorum.Error() {
			t.Errorf("got %v %q", r.Status, r.Text)
		}
	})
}

func TestCreateOfAnExistingTopicNeedsNoChange(t *testing.T) {
	for _, leader := range []string{"n1", ""} {
		memnet.Test(t, func(t *testing.T) {
			g := newGroup(t, "IceStorm", makeTopics("x")...)
			c := startService(t, g, func(c *Config) { c.Leader = func() (string, uint64) { return leader, 1 } }).dial(t)
			g.Fail(errNoQuorum)

			if got := outcomes(c.call(manager, "create", proto.ModeNormal, str("x"))); got != "exists" {
				t.Errorf("with the leader %q: got %s", leader, got)
			}
			g.mu.Lock()
			waitedForLeader := g.reads > 0
			g.mu.Unlock()
			if waitedForLeader != (leader != "") {
				t.Errorf("with the leader %q, the node asked it: %t", leader, waitedForLeader)
			}

			if r := c.call(manager, "create", proto.ModeNormal, str("y")); r.Text != errNoQuorum.Error() {
				t.Errorf("a new topic got %v %q", r.Status, r.Text)
			}
		})
	}
}

func TestCreateOfAnExistingTopicSendsTheClientAwayFromAStaleNode(t *testing.T) {
	for _, leader := range []string{"n2", ""} {
		memnet.Test(t, func(t *testing.T) {
			g := newGroup(t, "IceStorm", makeTopics("x")...)
			g.impaired = errNoQuorum
			c := startService(t, g, func(c *Config) { c.Leader = func() (string, uint64) { return leader, 1 } }).dial(t)
			g.Fail(errNoQuorum)

			c.send(request(1, manager, "create", proto.ModeNormal, str("x")))
			if b, err := c.message(); err != nil || proto.MessageType(b[8]) != proto.MessageCloseConnection {
				t.Errorf("with the leader %q: got % x, %v; want CloseConnection", leader, b, err)
			}
		})
	}
}

func TestCreateSucceedsAfterADestroyThatTheNodeHasYetToApply(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t, "IceStorm", makeTopics("x")...)
		g.ahead = []fsm.Op{fsm.DestroyTopic{Name: "x"}}
		c := startService(t, g, func(c *Config) { c.Leader = func() (string, uint64) { return "n2", 1 } }).dial(t)

		c.result(manager, "create", proto.ModeNormal, str("x"))
		if g.View().Graph.ID("x") == 0 {
			t.Error("the topic is missing")
		}
	})
}

func TestRetrieveAllFailsIfReplyExceedsLimit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t, "IceStorm")
		for i := range 3000 {
			g.must(t, fsm.CreateTopic{Name: fmt.Sprintf("%0250d", i)})
		}
		f := startService(t, g, nil)
		r := f.dial(t).call(manager, "retrieveAll", proto.ModeIdempotent, nil)
		if r.Status != proto.StatusUnknownException || !strings.Contains(r.Text, "3000 topics do not fit") {
			t.Errorf("got %v %q", r.Status, r.Text)
		}
		// If the operator has raised the limit, clients are assumed to accept it too.
		f = startService(t, g, func(c *Config) { c.Server.MessageSizeMax = 4 << 20 })
		d := f.dial(t).result(manager, "retrieveAll", proto.ModeIdempotent, nil)
		if n := d.SeqSize(2); n != 3000 {
			t.Errorf("topics = %d, want 3000", n)
		}
	})
}

// The size estimate of maxEndpoints is never too low, and at most 3 bytes per topic too high.
func TestMaxEndpointsEstimateIsTight(t *testing.T) {
	g := newGroup(t, "IceStorm")
	var endpoints []proto.Endpoint
	for i := range 256 {
		g.must(t, fsm.CreateTopic{Name: strings.Repeat("x", i)})
	}
	for i := range 5 {
		endpoints = append(endpoints, proto.Endpoint{Type: proto.EndpointTCP, Host: strings.Repeat("h", 40*i), Port: 1})
	}
	v := g.View()
	for _, encoding := range []proto.Version{proto.Encoding10, proto.Encoding11} {
		for n := 1; n <= len(endpoints); n++ {
			size := len(appendTopics(nil, v, proto.NewProxy(proto.Identity{Category: v.Graph.Instance()}, endpoints[:n]...), encoding))
			if got := maxEndpoints(v, endpoints, size-1, encoding); got >= n {
				t.Errorf("maxEndpoints(room %d) = %d, want less than %d", size-1, got, n)
			}
			if got := maxEndpoints(v, endpoints, size+3*v.Graph.Len(), encoding); got < n {
				t.Errorf("maxEndpoints(room just above %d) = %d, want at least %d", size, got, n)
			}
		}
	}
}

func TestCreateRejectsInvalidTopicName(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm"), nil)
		c := f.dial(t)
		for _, n := range []string{strings.Repeat("x", 256), "\xff"} {
			if r := c.call(manager, "create", 0, str(n)); r.Status != proto.StatusUnknownException || !strings.Contains(r.Text, "not a topic name") {
				t.Errorf("got %v %q", r.Status, r.Text)
			}
		}
	})
}
