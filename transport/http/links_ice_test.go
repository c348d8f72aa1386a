package http_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

func iceTarget(instance, name, address string) *topics.Remote {
	target, err := icelink.Target(icelink.Identity(instance, name), address)
	if err != nil {
		panic(err)
	}
	return target
}

// iceServers responds to a lookup as the adapter id says.
type iceServers struct{ calls int }

func (s *iceServers) find(ctx context.Context, topic *proto.Proxy) (local bool, err error) {
	s.calls++
	switch topic.AdapterID {
	case "dead":
		return false, errors.New("connection refused")
	case "frozen":
		<-ctx.Done()
		return false, ctx.Err()
	case "empty":
		return false, &proto.NotExistError{Status: proto.StatusObjectNotExist}
	}
	return topic.AdapterID == "self", nil
}

func TestLinkIsRefusedIfASubscriberHasTheIdentityOfItsTarget(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.FindIceTopic = new(iceServers).find })
		namesake := iceTarget("East", "B", "@one")
		w.group.Must(fsm.Subscribe{Topic: "a.x", Subscription: topics.Subscription{Identity: namesake.Identity, Proxy: namesake.Proxy}})

		got := w.withToken(t, "root", `POST /v1/links {"from":"a.x","to":"East/B","at":"@two"}`)
		if !strings.Contains(got, "link_exists") {
			t.Errorf("got %s, want link_exists", got)
		}
	})
}

func TestRefusedAddressChangesNothingAndIsCalledOnlyIfPermitted(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		servers := &iceServers{}
		w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.FindIceTopic = servers.find })
		w.group.Must(fsm.Link{From: "a.x", Remote: iceTarget("Old", "X", "@one")}, fsm.Link{From: "a.x", To: "secret"})
		const replace = `/v1/links {"from":"a.x","replace":true,`
		graph := w.group.View().Graph
		for _, c := range []struct {
			token, request, want string
			calls                int
		}{
			{"root", replace + `"to":"Old/X","at":"@dead"}`, "connection refused", 1},
			{"root", replace + `"to":"Old/X","at":"@frozen"}`, "no response", 1},
			{"root", replace + `"to":"Old/X","at":"@empty"}`, "no_such_topic", 1},
			{"root", replace + `"to":"Old/X","at":"@self"}`, "an address of this cluster", 1},
			{"root", replace + `"to":"Old/X","at":"host:1"}`, "is not an address", 0},
			{"root", replace + `"to":"X","at":"@two"}`, "INSTANCE/TOPIC", 0},
			{"root", replace + `"to":"7/1","messages":true,"at":"@two"}`, "not to both", 0},
			{"root", replace + `"to":"IceStorm/secret","at":"@two"}`, "same Ice identity", 0},
			{"root", `/v1/links {"from":"a.x","to":"Old/X","at":"@two"}`, "link_exists", 0},
			{"root", `/v1/links {"from":"a.x","to":"Old/X","at":"@two"}`, `leads to '@ one'; a second server needs`, 0},
			{"root", `/v1/links {"from":"a.x","to":"Old/X","at":"@one"}`, `link exists"`, 0},
			{"root", `/v1/links {"from":"a.x","to":"Old/X"}`, "link_exists", 0},
			{"root", `/v1/links/batch {"changes":[{"op":"link","from":"a.x","to":"a.x","at":"@two"}]}`, "only local topics", 0},
			{"reader", replace + `"to":"Old/X","at":"@two"}`, "needs the role operate", 0},
			{"team", replace + `"to":"Old/X","at":"@two"}`, "lacks publish", 0},
			{"team", replace + `"to":"east/X","at":"@two"}`, "lacks publish", 0},
			{"team", replace + `"to":"Old/X"}`, "lacks publish on 'Old/X'", 0}, // as if the hidden link did not exist
			{"team", `/v1/apply {"script":"link a.x east/X --at @two"}`, "lacks publish", 0},
		} {
			servers.calls = 0
			got := w.withToken(t, c.token, "POST "+c.request)
			if !strings.Contains(got, c.want) || servers.calls != c.calls || w.group.View().Graph != graph {
				t.Errorf("%+v: got %s after %d calls", c, got, servers.calls)
			}
		}
	})
}

func TestIceLinkKeepsItsSerialWhenItsCostOrAddressChanges(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.FindIceTopic = new(iceServers).find })
	w.group.Must(fsm.Link{From: "a.x", Remote: iceTarget("a/b", "X", "@one")})
	serial := w.group.View().Graph.Topic("a.x").Links[0].Serial
	for _, c := range []struct {
		fields, at string
		cost       int32
	}{
		{`"to":"a/b/X","cost":7`, "@ one", 7},
		{`"to":"a/b/X","cost":7,"at":"@two"`, "@ two", 7},
		{`"to":"X","cluster":"a/b","cost":3`, "@ two", 3},
		{`"to":"a/b/X","at":"@one"`, "@ one", 3},
		{`"to":"a/b/X","at":"@one","cost":null`, "@ one", 3},
		{`"to":"a/b/X"`, "@ one", 3},
		{`"to":"a/b/X","at":"@two","cost":0`, "@ two", 0},
	} {
		got := w.withToken(t, "root", `POST /v1/links {"from":"a.x","replace":true,`+c.fields+"}")
		l := w.group.View().Graph.Topic("a.x").Links[0]
		if l.Serial != serial || l.Cost != c.cost || icelink.Address(l.Remote) != c.at || !strings.Contains(got, c.at) {
			t.Errorf("%+v: got %s and the link %+v", c, got, l)
		}
	}
	if got := w.withToken(t, "root", "GET /v1/history"); !strings.Contains(got, "with cost 7 at '@ two', was 7 at '@ one'") {
		t.Errorf("the history lacks the addresses: %s", got)
	}
}

func TestReplaceWithoutACostKeepsOnlyThatOfALinkThatCanMove(t *testing.T) {
	w, _, _ := teamFixture(t)
	messages := topics.ToMessages(topics.Messages{MType: 7, SubID: -1})
	w.group.Must(fsm.Link{From: "a.x", Remote: iceTarget("east", "X", "@one"), Cost: 5},
		fsm.Link{From: "a.x", To: "secret", Cost: 5}, fsm.Link{From: "a.x", Remote: &messages, Cost: 5})

	for i, c := range []struct {
		fields string
		cost   int32
	}{
		{`"to":"east/X"`, 5}, // it moves to the registered cluster
		{`"to":"secret"`, 0},
		{`"to":"7","messages":true`, 0},
	} {
		got := w.withToken(t, "root", `POST /v1/links {"from":"a.x","replace":true,`+c.fields+"}")
		if l := w.group.View().Graph.Topic("a.x").Links[i]; l.Cost != c.cost || icelink.Is(l.Remote) {
			t.Errorf("%+v: got %s and the link %+v", c, got, l)
		}
	}
}

func TestOnlyALinkWithAnAddressIsCheckedForAWarning(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) {
		c.FindIceTopic = new(iceServers).find
		c.IceLinkWarning = func(_ context.Context, topic *proto.Proxy) string { return "about " + topic.AdapterID }
	})
	const link = `POST /v1/links {"from":"a.x","to":"Old/X",`
	if got := w.withToken(t, "root", link+`"at":"@one"}`); !strings.Contains(got, "about one") {
		t.Errorf("a new link: got %s", got)
	}
	if got := w.withToken(t, "root", link+`"cost":7,"replace":true}`); strings.Contains(got, "about") {
		t.Errorf("a new cost: got %s", got)
	}
}

type silentCluster struct{ apitest.RemoteCluster }

func (silentCluster) Topic(ctx context.Context, _, _ string) (topics.Remote, error) {
	<-ctx.Done()
	return topics.Remote{}, ctx.Err()
}

func TestCostChangesWhileTheOtherClusterIsDown(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Clusters = silentCluster{} })
		target, _ := apitest.RemoteCluster{}.Topic(t.Context(), "east", "X")
		w.group.Must(fsm.Link{From: "a.x", Remote: &target, Cost: 5})
		const request = `POST /v1/links {"from":"a.x","to":"east/X","cost":7,"replace":true}`
		got := w.withToken(t, "root", request)
		if l := w.group.View().Graph.Topic("a.x").Links[0]; l.Cost != 7 || l.Remote.Topic != target.Topic {
			t.Errorf("got %s and the link %+v", got, l)
		}
		if got := w.withToken(t, "root", request); !strings.Contains(got, "error") {
			t.Errorf("a request that can only be a repair succeeded without its lookup: %s", got)
		}
	})
}

func TestLocalLinkDoesNotReplaceALinkToItsNamesake(t *testing.T) {
	w, _, _ := teamFixture(t)
	w.group.Must(fsm.Link{From: "a.x", Remote: iceTarget("IceStorm", "secret", "@one")})
	const (
		single = `POST /v1/links {"from":"a.x","to":"secret","replace":true}`
		batch  = `POST /v1/links/batch {"changes":[`
		cost   = `{"op":"cost","from":"a.x","to":"secret"}]}`
	)
	target := func() *topics.Remote {
		return w.group.View().Graph.FindLink("a.x", icelink.Identity("IceStorm", "secret")).Remote
	}
	for _, c := range []struct{ token, request, want string }{
		{"root", single, "same Ice identity"},
		{"team", single, "lacks publish"},
		{"root", `POST /v1/links {"from":"a.x","to":"secret"}`, "link_exists"},
		{"root", batch + cost, "same Ice identity"},
		{"root", batch + `{"op":"link","from":"a.x","to":"a.x"},` + cost, "same Ice identity"},
	} {
		got := w.withToken(t, c.token, c.request)
		if !strings.Contains(got, c.want) || target() == nil {
			t.Fatalf("%+v: got %s and the target %+v", c, got, target())
		}
	}
	got := w.withToken(t, "root", batch+`{"op":"unlink","from":"a.x","to":"secret"},`+cost)
	if target() != nil {
		t.Errorf("no local link after an unlink: %s", got)
	}
}

func TestIceLinkConvertsToARegisteredCluster(t *testing.T) {
	w, _, _ := teamFixture(t)
	w.group.Must(fsm.Link{From: "a.x", Remote: iceTarget("east", "X", "@one")})
	serial := w.group.View().Graph.Topic("a.x").Links[0].Serial
	got := w.withToken(t, "root", `POST /v1/links {"from":"a.x","to":"east/X","replace":true}`)
	if l := w.group.View().Graph.Topic("a.x").Links[0]; l.Serial != serial || l.Remote.Cluster == "" {
		t.Errorf("got %s and the link %+v", got, l)
	}
}

func TestNewLinkAndConversionNeedTheOtherCluster(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Clusters = silentCluster{} })
		w.group.Must(fsm.Link{From: "a.x", Remote: iceTarget("east", "X", "@one")})
		graph := w.group.View().Graph
		for _, to := range []string{"east/X", "east/new"} {
			got := w.withToken(t, "root", `POST /v1/links {"from":"a.x","cost":7,"replace":true,"to":"`+to+`"}`)
			if !strings.Contains(got, "error") || w.group.View().Graph != graph {
				t.Errorf("%s: got %s, want an error and no change", to, got)
			}
		}
	})
}

func TestBatchBlamesNoNamesakeForADuplicateLink(t *testing.T) {
	w, _, _ := teamFixture(t)
	const link = `{"op":"link","from":"a.x","to":"secret"}`
	for _, changes := range []string{link + "," + link, link} {
		got := w.withToken(t, "root", `POST /v1/links/batch {"changes":[`+changes+"]}")
		if !strings.Contains(got, "link_exists") || strings.Contains(got, "same Ice identity") {
			t.Errorf("%s: got %s", changes, got)
		}
	}
}

// viewBehindRead is a group whose View stays at stale, once that is set.
type viewBehindRead struct {
	floehttp.Cluster
	stale *fsm.View
}

func (g *viewBehindRead) View() *fsm.View {
	if g.stale != nil {
		return g.stale
	}
	return g.Cluster.View()
}

func TestCostChangeOnAStaleNodeKeepsTheNewAddress(t *testing.T) {
	group := &viewBehindRead{}
	w, _, _ := teamFixture(t, func(c *floehttp.Config) {
		group.Cluster = c.Cluster
		c.Cluster = group
	})
	w.group.Must(fsm.Link{From: "a.x", Remote: iceTarget("Old", "X", "@one")})
	group.stale = w.group.View()
	w.group.Must(fsm.Link{From: "a.x", Remote: iceTarget("Old", "X", "@two"), Replace: true})
	got := w.withToken(t, "root", `POST /v1/links {"from":"a.x","to":"Old/X","cost":7,"replace":true}`)
	if l := w.group.View().Graph.Topic("a.x").Links[0]; l.Cost != 7 || icelink.Address(l.Remote) != "@ two" {
		t.Errorf("got %s and the link %+v", got, l)
	}
}
