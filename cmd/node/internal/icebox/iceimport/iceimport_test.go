package iceimport

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

func configured(t *testing.T, properties string) Location {
	t.Helper()
	if properties == "" {
		return Location{}
	}
	if first, second, is := strings.Cut(properties, " + "); is { // two replicas
		l := configured(t, first)
		l.Add(configured(t, second))
		return l
	}
	if text, is := strings.CutPrefix(properties, "at "); is {
		l, err := ParseLocation(text)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	var args []string
	for p := range strings.SplitSeq(properties, ";") {
		args = append(args, "--IceStorm."+p)
	}
	p, err := iceconfig.Load(iceconfig.Input{Args: args})
	if err != nil {
		t.Fatal(err)
	}
	return Configured(p.Services[0])
}

func TestPlanDecidesWhereLinksLead(t *testing.T) {
	const (
		fixed    = "TopicManager.Endpoints=tcp -h 198.51.100.1 -p 1;Publish.Endpoints=tcp -h 198.51.100.1 -p 2"
		wildcard = "TopicManager.Endpoints=tcp -p 1;Publish.Endpoints=tcp -p 2"
		dynamic  = "TopicManager.Endpoints=tcp -h 198.51.100.1;Publish.Endpoints=tcp -h 198.51.100.1"
		grid     = dynamic + ";TopicManager.AdapterId=M1;TopicManager.ReplicaGroupId=M;Publish.AdapterId=P1"
	)
	lookUp := func(host string) []netip.Addr {
		if ip := map[string]string{"one": "198.51.100.1", "two": "198.51.100.2", "localhost": "127.0.0.1"}[host]; ip != "" {
			return []netip.Addr{netip.MustParseAddr(ip)}
		}
		return nil
	}
	cluster := Adapter{Addresses: []Address{{Host: "198.51.100.9", Port: 1}}}
	for _, tt := range []struct{ own, target, object, want string }{
		{fixed, "I/topic.A:tcp -h 198.51.100.1 -p 1", "", "local"},
		{fixed, "I/topic.B:ws -h one -p 1", "", "local"},
		{fixed, "I/topic.gone:tcp -h one -p 1", "", "left"},
		{fixed, "I/topic.A:tcp -h 198.51.100.2 -p 1", "", "remote"},
		{fixed, "I/topic.B:tcp -h one -p 3", "", "remote"},
		{fixed, "I/topic.gone:tcp -h two -p 1", "", "remote"},
		{fixed, "I/topic.B:tcp -h nat.example -p 77", "o:tcp -h 198.51.100.1 -p 2", "local"},
		{fixed, "I/topic.B:tcp -h unknown -p 1", "", "ambiguous"},
		{fixed, "I/topic.B:tcp -h unknown -p 1", "o:tcp -h two -p 2", "remote"},
		{fixed, "I/topic.B:tcp -h two -p 1:tcp -h one -p 1", "o:tcp -h two -p 2:tcp -h one -p 2", "ambiguous"},
		{fixed, "I/topic.B", "", "ambiguous"},
		{fixed, "I/topic.B", "o:tcp -h one -p 2", "local"},
		{fixed, "I/topic.B @ M", "", "remote"},
		{fixed + ";NodeId=0;ReplicatedTopicManagerEndpoints=tcp -h one -p 1:tcp -h two -p 1",
			"I/topic.B:tcp -h two -p 1:tcp -h one -p 1", "", "local"},
		{fixed + ";TopicManager.PublishedEndpoints=tcp -h nat.example -p 77", "I/topic.B:tcp -h nat.example -p 77", "", "local"},
		{wildcard, "I/topic.B:tcp -h localhost -p 1", "", "local"},
		{wildcard, "I/topic.B:tcp -p 1", "", "local"},
		{wildcard, "I/topic.B:tcp -h two -p 1", "", "remote"},
		{dynamic, "I/topic.B:tcp -h one -p 40000", "o:tcp -h one -p 40001", "ambiguous"},
		{dynamic, "I/topic.B:tcp -h two -p 40000", "", "remote"},
		{grid, "I/topic.B @ M", "", "local"},
		{grid, "I/topic.B", "o @ P1", "local"},
		{grid, "I/topic.B @ Other", "o @ OtherPublish", "remote"},
		{grid, "I/topic.B:tcp -h one -p 40000", "o:tcp -h one -p 40001", "remote"},
		{"", "I/topic.B:tcp -h one -p 1", "o:tcp -h one -p 2", "ambiguous"},
		{"", "Other/topic.B:tcp -h one -p 1", "", "local"}, // unmarked: the instance name tells
		{"at one:1,@M", "I/topic.B:tcp -h two -p 1:tcp -h 198.51.100.1 -p 1", "", "local"},
		{"at one:1,@M", "I/topic.B @ M", "", "local"},
		{"at one:1", "I/topic.B:tcp -h unknown -p 1", "", "remote"},
		{"at none", "I/topic.B:tcp -h one -p 1", "", "remote"},
		{"at none + " + fixed, "I/topic.A:tcp -h two -p 1:tcp -h one -p 1", "", "remote"},
		{fixed + " + at two:3", "I/topic.A:tcp -h two -p 1:tcp -h one -p 1", "o:tcp -h one -p 2", "remote"},
		{"at one:1 + at two:1", "I/topic.B:tcp -h two -p 1", "", "local"},
		{fixed, "I/topic.A:tcp -h 198.51.100.9 -p 1", "", "skipped"}, // made by floe import bridge
		{fixed, "I/topic.B:tcp -h 198.51.100.9 -p 1", "", "local"},
		{"", "I/topic.A:tcp -h 198.51.100.9 -p 1", "", "ambiguous"},
	} {
		link := icestorm.Receiver{Topic: "A", Link: true}
		var err error
		if link.Proxy, err = proto.ParseProxy(tt.target); err == nil && tt.object != "" {
			link.LinkObject, err = proto.ParseProxy(tt.object)
		}
		if err != nil {
			t.Fatal(err)
		}
		c := &icestorm.Contents{Instance: "I", Topics: []string{"A", "B"}, Receivers: []icestorm.Receiver{link}}
		got := "local"
		switch planned, err := plan(c, configured(t, tt.own), cluster, lookUp); {
		case errors.As(err, new(*AmbiguousError)):
			got = "ambiguous"
		case len(planned.Left) > 0:
			got = "left"
		case len(planned.Request.Receivers) == 0:
			got = "skipped"
		case planned.Request.Receivers[0].Remote:
			got = "remote"
		}
		if got != tt.want {
			t.Errorf("service %q, link to %q with object %q: %s, want %s", tt.own, tt.target, tt.object, got, tt.want)
		}
	}
}

func TestLatestChoosesOrRefuses(t *testing.T) {
	at := func(digest string, generation, iteration int64) Summary {
		return Summary{Digest: digest, Generation: generation, Iteration: iteration}
	}
	for name, tt := range map[string]struct {
		all  []Summary
		want string // a name, or "refused"
	}{
		"one is behind":                 {[]Summary{at("old", 1, 3), at("new", 1, 6), at("new", 1, 6)}, "b"},
		"the generation comes first":    {[]Summary{at("old", 1, 9), at("old", 1, 9), at("new", 2, 0)}, "c"},
		"a minority without a position": {[]Summary{at("old", 0, 0), at("new", 1, 6), at("mid", 1, 5)}, "b"},
		"a majority without a position": {[]Summary{at("old", 1, 3), at("new", 0, 0), at("new", 0, 0)}, "refused"},
		"equal without positions":       {[]Summary{at("x", 0, 0), at("x", 0, 0), at("x", 0, 0)}, "a"},
		"services without replicas":     {[]Summary{at("x", 0, 4), at("y", 0, 2)}, "refused"},
		"different at one position":     {[]Summary{at("x", 1, 4), at("y", 1, 4), at("x", 1, 4)}, "refused"},
		"only one database":             {[]Summary{{}, {}, at("x", 0, 0)}, "c"},
		"no database":                   {[]Summary{{}, {}, {}}, ""},
	} {
		for i := range tt.all {
			tt.all[i].Name = string(rune('a' + i))
		}
		got, err := Latest(tt.all)
		if err != nil {
			got.Name = "refused"
		}
		if got.Name != tt.want {
			t.Errorf("%s: Latest() = %q, %v, want %q", name, got.Name, err, tt.want)
		}
	}
}

func TestParseLocationRejectsInvalidItems(t *testing.T) {
	for _, text := range []string{"", "host", "host:0", ":1", "host:65536", "@", "a:1,", "tcp -h a -p 1", "none,a:1"} {
		if l, err := ParseLocation(text); err == nil {
			t.Errorf("ParseLocation(%q) = %+v, want an error", text, l)
		}
	}
}

func FuzzParseLocation(f *testing.F) {
	f.Add("host:1, [::1]:2,@Adapter")
	f.Fuzz(func(t *testing.T, text string) {
		l, err := ParseLocation(text)
		for _, a := range l.Manager.Addresses {
			if err != nil || a.Host == "" || a.Port < 1 || a.Port > 65535 {
				t.Errorf("ParseLocation(%q) = %+v, %v", text, l, err)
			}
		}
	})
}
