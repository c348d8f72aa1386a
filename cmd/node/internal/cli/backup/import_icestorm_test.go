package backup

import (
	"context"
	"slices"
	"strings"
	"testing"

	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

// links returns IceStorm contents with one link per text, each of the form "SOURCE PROXY".
func links(t *testing.T, texts ...string) *icestorm.Contents {
	t.Helper()
	c := &icestorm.Contents{Instance: "I"}
	for _, text := range texts {
		topic, proxy, _ := strings.Cut(text, " ")
		p, err := proto.ParseProxy(proxy)
		if err != nil {
			t.Fatal(err)
		}
		c.Receivers = append(c.Receivers, icestorm.Receiver{Topic: topic, Link: true, Proxy: p})
	}
	return c
}

func TestShareEndpointComparesHostAndPort(t *testing.T) {
	c := links(t, "A I/topic.A:tcp -h h -p 1:tcp -h h -p 2", "A I/topic.A:ws -h h -p 2", "A I/topic.A:tcp -h i -p 1", "A I/topic.A")
	var got []bool
	for i := range c.Receivers {
		got = append(got, shareEndpoint(&c.Receivers[0].Proxy, &c.Receivers[i].Proxy))
	}
	if !slices.Equal(got, []bool{true, true, false, false}) {
		t.Errorf("got %v", got)
	}
}

// staleService lists links from a stale replica, and refuses every change.
type staleService struct {
	links   []proto.LinkInfo
	refusal *proto.UserException
}

func (l staleService) Call(_ context.Context, _ *proto.Proxy, operation string, _ byte, _ proto.Context, _ []byte) (proto.Reply, error) {
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	if operation == "getLinkInfoSeq" {
		return proto.Reply{Encaps: proto.EndEncapsulation(proto.AppendLinkInfos(b, l.links, proto.Encoding11), start)}, nil
	}
	return proto.Reply{}, l.refusal
}

func TestBridgeIgnoresAlreadyAppliedChange(t *testing.T) {
	to, err := proto.ParseProxy("IceStorm/topic.a:tcp -h 127.0.0.1 -p 1")
	if err != nil {
		t.Fatal(err)
	}
	there := []proto.LinkInfo{{Topic: to, Name: "a"}}
	for _, c := range []struct {
		undo    bool
		links   []proto.LinkInfo
		refusal *proto.UserException
		fails   bool
	}{
		{false, nil, proto.LinkExists("a"), false},
		{true, there, proto.NoSuchLink("a"), false},
		{false, nil, proto.NoSuchLink("a"), true},
		{true, there, proto.LinkExists("a"), true},
	} {
		b := &bridge{caller: staleService{c.links, c.refusal}, undo: c.undo}
		if err := b.link(t.Context(), "a", &bridgeEnd{}, &bridgeEnd{published: to, stored: to}); (err != nil) != c.fails || b.done != 0 {
			t.Errorf("undo %v, %v: %v, %d done", c.undo, c.refusal, err, b.done)
		}
	}
}
