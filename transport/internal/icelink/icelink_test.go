package icelink

import (
	"strings"
	"testing"

	"floe/topics"
)

var addresses = []struct{ given, shown, protocol string }{
	{" default -h a -p 1 ", "tcp -h a -p 1 -t 60000", "tcp"},
	{`ssl -h "::1" -p 1 -t 5:tcp -h b -p 2 -t 5 -z`, `ssl -h "::1" -p 1 -t 5:tcp -h b -p 2 -t 5 -z`, "tcp"},
	{"ssl -h a -p 1 -t 5", "ssl -h a -p 1 -t 5", "ssl"},
	{"-t -s -e 1.1:ssl -h a -p 1 -t 5", "-s:ssl -h a -p 1 -t 5", "-s:ssl"},
	{"ws -h a -p 1 -t 5 -r /", "ws -h a -p 1 -t 5 -r /", "ws"},
	{"wss -h a -p 1 -t 5 -r /", "wss -h a -p 1 -t 5 -r /", "wss"},
	{"-s:wss -h a -p 1 -t 5 -r /", "-s:wss -h a -p 1 -t 5 -r /", "-s:wss"},
	{"wss -h a -p 1 -t 5 -r /:ssl -h a -p 2 -t 5", "wss -h a -p 1 -t 5 -r /:ssl -h a -p 2 -t 5", "ssl"},
	{"-e 1.0:tcp -h a -p 1 -t 5", "-e 1.0:tcp -h a -p 1 -t 5", "tcp"},
	{"@Grid.Manager", "@ Grid.Manager", "tcp"},
	{`-s @"a b:c"`, `-s @ "a b:c"`, "-s:ssl"},
	{"-t", "-t", "tcp"},
}

func TestAddressKeepsOptionsEndpointsAndAdapters(t *testing.T) {
	for _, c := range addresses {
		target, err := Target(Identity("Old", "a b"), c.given)
		if err != nil {
			t.Fatal(err)
		}
		if got := Address(target); got != c.shown || !new(Addresses).Expressible(target) {
			t.Errorf("%q is shown as %q, want %q; expressible: %v", c.given, got, c.shown, new(Addresses).Expressible(target))
		}
		if got := Template(target); got != c.protocol+" -h HOST -p PORT" {
			t.Errorf("%q has the template %q", c.given, got)
		}
	}
}

func TestTargetRefusesMalformedAddresses(t *testing.T) {
	for _, address := range []string{
		"", " ", "host:10000", "tcp -h a", "tcp -h HOST -p PORT", "udp -h a -p 1", "@", "-x", "tcp -h a\x1b -p 1", "tcp -h \xff -p 1",
		"tpc -h a -p 1:tcp -h b -p 1", "Old/topic.X:tcp -h a -p 1", "tcp -p 1 -h " + strings.Repeat("a", maxAddress),
	} {
		if _, err := Target(Identity("Old", "X"), address); err == nil || len(err.Error()) > 400 {
			t.Errorf("%.50q: got %v, want a short error", address, err)
		}
	}
}

func TestObjectThatIsNotNamedLikeATopicIsNotExpressible(t *testing.T) {
	for _, id := range []topics.Identity{{Name: "X", Category: "Old"}, Identity("", "X"), Identity("Old", "")} {
		if target, err := Target(id, "tcp -p 1"); err != nil || new(Addresses).Expressible(target) {
			t.Errorf("%v is expressible, or has the error %v", id, err)
		}
	}
}

func FuzzTarget(f *testing.F) {
	for _, c := range addresses {
		f.Add(c.given)
	}
	f.Fuzz(func(t *testing.T, address string) {
		id := Identity("Old", "X")
		target, err := Target(id, address)
		if err != nil {
			return
		}
		if got := Proxy(target).Identity; topics.Identity(got) != id || !new(Addresses).Expressible(target) {
			t.Errorf("%q became %v at %q; expressible: %v", address, got, Address(target), new(Addresses).Expressible(target))
		}
	})
}

func TestAddressesFormatsEachServerOnce(t *testing.T) {
	var addresses Addresses
	for _, topic := range []string{"a", "b"} {
		for _, address := range []string{"@ one", "@ two"} {
			target, err := Target(Identity("Far", topic), address)
			if err != nil || addresses.Of(target) != address {
				t.Errorf("got %q and %v, want %q", addresses.Of(target), err, address)
			}
		}
	}
	if len(addresses.known) != 2 {
		t.Errorf("%d entries for two servers", len(addresses.known))
	}
}
