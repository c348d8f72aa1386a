package cli

import (
	"context"
	"testing"

	"floe/transport/ice/proto"
)

// late is a service whose answers about links are older than its last change.
type late struct {
	links   []proto.LinkInfo
	refusal *proto.UserException
}

func (l late) Call(_ context.Context, _ *proto.Proxy, operation string, _ byte, _ proto.Context, _ []byte) (proto.Reply, error) {
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	if operation == "getLinkInfoSeq" {
		return proto.Reply{Encaps: proto.EndEncapsulation(proto.AppendLinkInfos(b, l.links, proto.Encoding11), start)}, nil
	}
	return proto.Reply{}, l.refusal
}

// A link that is made, or removed, already is no error, also where the node that was asked did not know yet.
func TestLinkThatANodeDoesNotKnowYet(t *testing.T) {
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
		b := &bothWays{caller: late{c.links, c.refusal}, undo: c.undo}
		if err := b.link(t.Context(), "a", to, to); (err != nil) != c.fails || b.done != 0 {
			t.Errorf("undo %v, %v: %v, %d done", c.undo, c.refusal, err, b.done)
		}
	}
}
