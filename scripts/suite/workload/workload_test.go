package workload

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The checks rely on the recorded outcome. Recording an unknown outcome as a failure would cause a false alarm, and the
// reverse would hide a bug.
func TestRecordOutcomeClassifiesErrors(t *testing.T) {
	for name, c := range map[string]struct {
		function string
		err      error
		want     history.Type
		refused  bool
	}{
		"done":                    {"create", nil, history.OK, false},
		"create, was there":       {"create", &api.Error{Kind: api.TopicExists}, history.OK, true},
		"destroy, was not there":  {"destroy", &api.Error{Kind: api.NoSuchTopic}, history.OK, true},
		"link, no topic":          {"link", &api.Error{Kind: api.NoSuchTopic}, history.Fail, false},
		"link, was there":         {"link", &api.Error{Kind: api.LinkExists}, history.OK, true},
		"unlink, was not there":   {"unlink", &api.Error{Kind: api.NoSuchLink}, history.OK, true},
		"no quorum":               {"create", &api.Error{Kind: api.NoQuorum}, history.Fail, false},
		"connection refused":      {"create", &api.Error{Kind: api.Unreachable}, history.Fail, false},
		"unknown":                 {"create", &api.Error{Kind: api.UnknownOutcome}, history.Info, false},
		"internal":                {"create", &api.Error{Kind: api.Internal}, history.Info, false},
		"not an API error":        {"create", errors.New("reset by peer"), history.Info, false},
		"wrapped":                 {"create", errors.Join(errors.New("n1"), &api.Error{Kind: api.UnknownOutcome}), history.Info, false},
		"replace, no such target": {"relink", &api.Error{Kind: api.NoSuchTopic}, history.Fail, false},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "h")
			log, err := history.Create(path, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			done := recordOutcome(log.Invoke("c", "n1", c.function, "k", nil), c.function, &history.Value{ID: 3}, c.err)
			if err := log.Close(); err != nil {
				t.Fatal(err)
			}
			recorded, _, err := history.Read(path)
			if err != nil {
				t.Fatal(err)
			}
			got := recorded[0]
			if got.Outcome != c.want || got.Out.Refused != c.refused || done != (c.err == nil) {
				t.Errorf("%s, refused %v, done %v; want %s, %v", got.Outcome, got.Out.Refused, done, c.want, c.refused)
			}
		})
	}
}

func TestRefusedByAdminClassifiesOutput(t *testing.T) {
	for text, want := range map[string]bool{
		"error: topic `a' exists":        true,
		"error: couldn't find topic `a'": true,
		"warning: topic `a' exists":      true,
		"error: link `a' already exists": true,
		"":                               false,
		"error: couldn't reach IceStorm service:\nsrc/x: ::Ice::ConnectionLostException:":    false,
		"error: couldn't reach IceStorm service:\nsrc/x: ::Ice::ConnectionRefusedException:": true,
		"error: couldn't reach IceStorm service:\nsrc/x: ::Ice::UnknownException: no quorum": false,
	} {
		if got := refusedByAdmin(text); got != want {
			t.Errorf("refusedByAdmin(%q) = %v, want %v", text, got, want)
		}
	}
}

// The pool hands out each topic for destruction only once, and each pair of topics for linking only once.
func TestPoolGivesEachRecordOnce(t *testing.T) {
	p, r := newPool(), rand.New(rand.NewPCG(1, 2))
	for range 10 {
		p.addTopic(p.fresh("t"))
	}
	seen := map[string]bool{}
	for range 1000 {
		from, to, ok := p.newPair(r)
		if key := from + ">" + to; ok && seen[key] {
			t.Errorf("%s twice", key)
		} else if ok {
			seen[key] = true
		}
	}
	if len(seen) != 100 {
		t.Errorf("%d pairs of 10 topics, want 100", len(seen))
	}
	taken := map[string]bool{}
	for range 10 {
		name, ok := p.takeTopic(r)
		if !ok || taken[name] {
			t.Errorf("took %q, %v", name, ok)
		}
		taken[name] = true
	}
	if name, ok := p.topic(r); ok {
		t.Errorf("%q is left", name)
	}
}

func TestContendedTopicsAreRotated(t *testing.T) {
	p, r := newPool(), rand.New(rand.NewPCG(1, 2))
	used := map[string]int{}
	for range 5000 {
		used[p.contended(r)]++
	}
	for name, n := range used {
		if n > perSlot {
			t.Errorf("%s used %d times", name, n)
		}
	}
}

func TestPayloadRoundTrip(t *testing.T) {
	sent := check.Publication{Topic: "ev-A", Publisher: "n1-twoway-3", Seq: 77, Cost: -3, Start: 12_345}
	if got := parsePayload(payload(sent)); got != sent {
		t.Errorf("read back %+v", got)
	}
	if got := parsePayload("unreadable"); got != (check.Publication{Topic: "unreadable"}) {
		t.Errorf("garbage is %+v", got)
	}
}

func TestBehindOnlyWhileLateEventsArrive(t *testing.T) {
	got, err := history.Create(filepath.Join(t.TempDir(), "got.jsonl"), time.Now().Add(-time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer got.Close()
	s := &subscriber{}
	e := &Events{Got: got, subscribers: []*subscriber{{}, s}}
	for _, c := range []struct {
		age, since time.Duration
		behind     bool
	}{{time.Second, 0, false}, {2 * maxLatency, 0, true}, {2 * maxLatency, 5 * time.Second, false}} {
		s.age.Store(int64(c.age))
		s.last.Store(got.Now() - int64(c.since))
		if e.behind() != c.behind {
			t.Errorf("latency %s, received %s ago: behind() = %v", c.age, c.since, !c.behind)
		}
	}
}

func TestCanonicalProxyIgnoresEndpointOrder(t *testing.T) {
	id := proto.Identity{Name: "a.publish", Category: "IceStorm"}
	e := []proto.Endpoint{{Type: proto.EndpointTCP, Host: "10.0.0.1", Port: 1}, {Type: proto.EndpointTCP, Host: "10.0.0.2", Port: 1}}
	one, other := canonical(proto.NewProxy(id, e[0], e[1])), canonical(proto.NewProxy(id, e[1], e[0]))
	if d := cmp.Diff(one, other); d != "" {
		t.Error(d)
	}
}

func TestLargePayloadIsCheckedToItsEnd(t *testing.T) {
	sent := check.Publication{Topic: "ev-A", Publisher: "n1-twoway-1", Seq: 20, Cost: 3, Start: 7}
	text := payload(sent)
	if got := parsePayload(text); got != sent || len(text) <= 64<<10 {
		t.Errorf("%d bytes read back as %+v, want more than 64 KiB and %+v", len(text), got, sent)
	}
	if got := parsePayload(text[:len(text)-1]); got.Seq != 0 {
		t.Errorf("a truncated payload reads back as %+v", got)
	}
}

// The checks count deliveries by subscription, although a program's subscriptions share a port, and some a proxy.
func TestEachDeliveryIsCountedForItsOwnTopic(t *testing.T) {
	paths := []string{"ev-A>ev-A", "ev-B>ev-B", "ev-C>ev-C"}
	for link := range EventLinks {
		paths = append(paths, link)
	}
	for _, path := range paths {
		origin, topic := check.SplitLink(path)
		for _, ordered := range []bool{true, false} {
			r := proto.Request{Facet: facetOf(topic, ordered), Encaps: ice.Text(payload(check.Publication{Topic: origin}))}
			if got := topicOf(&r); got != topic {
				t.Errorf("%s, ordered %t: counted for %s", path, ordered, got)
			}
		}
	}
}
