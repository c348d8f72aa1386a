package nbi_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/transport/nbi"
)

// startSources runs Sources with short intervals until the test ends.
func startSources(t testing.TB, g nbi.Cluster, c nbi.SourcesConfig) *nbi.Sources {
	c.Cluster = g
	c.Client = client(t)
	if c.Every == 0 {
		c.Every = 10 * time.Millisecond
	}
	c.Retry, c.Confirm = 5*time.Millisecond, 5*time.Millisecond
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	s := nbi.NewSources(c)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return s
}

func (g *group) e2ts() []derive.E2T { return g.View().Routes.Facts.E2Ts() }

func names(list []derive.XApp) (l []string) {
	for _, x := range list {
		l = append(l, x.Name)
	}
	return l
}

func TestSourcesLoadInventoryAtStart(t *testing.T) {
	memnet.Test(t, testSourcesLoadInventoryAtStart)
}

func testSourcesLoadInventoryAtStart(t *testing.T) {
	g := newGroup(t)
	g.facts(t, setConfig(t))
	appmgr, apps := newManager(t, "["+hw+","+kpimon+"]")
	_, e2mgr := newManager(t, `[{"e2tAddress":"e2t1:38000","ranNames":["gnb1","gnb2"]},{"e2tAddress":"e2t2:38000","ranNames":[]}]`)
	_, submgr := newManager(t, `[{"SubscriptionId":101,"Meid":"gnb1","ClientEndpoint":["hw:4560","kpimon:4560"]}]`)
	startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{XApps: apps, E2Ts: e2mgr, Subscriptions: submgr}})
	eventually(t, "all facts", func() bool {
		f := g.View().Routes.Facts
		return len(f.XApps()) == 2 && len(f.E2Ts()) == 2 && len(f.Subscriptions()) == 1
	})
	wantTable(t, g.View(), table(platformRecords, e2tRecords("e2t1:38000;e2t2:38000"), hwRecords, kpimonRecords, toKpimon,
		subscriptionRecords("101", "hw:4560;kpimon:4560"))+meids("mme_ar|e2t1:38000|gnb1 gnb2"))
	// Unchanged data is not proposed again.
	made, asked := len(g.Proposals()), appmgr.requests()
	eventually(t, "more polls", func() bool { return appmgr.requests() > asked+3 })
	if now := len(g.Proposals()); now != made {
		t.Errorf("%d proposals that change nothing", now-made)
	}
}

func TestInvalidResponseLeavesInventoryUnchanged(t *testing.T) {
	needs.Time(t)
	for name, c := range map[string]struct {
		code int
		body string
	}{
		"error":          {500, "[]"},
		"unavailable":    {503, ""},
		"not found":      {404, "[]"},
		"empty":          {200, ""},
		"null":           {200, "null"},
		"object":         {200, "{}"},
		"cut":            {200, `[{"name":"hw","e2tAddress":"e2t1:38000","SubscriptionId":101`},
		"page":           {200, "<html>maintenance</html>"},
		"other list":     {200, `[{"x":1}]`},
		"wrong types":    {200, `[{"name":1,"e2tAddress":1,"SubscriptionId":"a"}]`},
		"bad addresses":  {200, `[{"name":"","e2tAddress":"nowhere","SubscriptionId":-3}]`},
		"more than fits": {200, "[" + strings.Repeat(" ", 16<<20) + "]"},
		"created":        {201, "[]"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newGroup(t)
			apps, url := newManager(t, c.body)
			apps.respondWith(c.code, c.body)
			want := seedInventory(t, g)
			startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{XApps: url + "/x", E2Ts: url + "/e", Subscriptions: url + "/s"}})
			enough := 9
			if len(c.body) > 1<<20 {
				enough = 3
			}
			eventually(t, "several polls", func() bool { return apps.requests() > enough })
			if got := g.View().Routes.Facts; got != want {
				t.Errorf("the inventory changed to %+v", got.Export())
			}
		})
	}
}

// seedInventory adds an xApp, an E2T, a RAN and a subscription, and returns the resulting inventory.
func seedInventory(t *testing.T, g *group) *derive.Facts {
	g.facts(t, setConfig(t), derive.Change{Kind: derive.SetXApps, XApps: []derive.XApp{{Name: "hw"}}},
		derive.Change{Kind: derive.PutE2T, E2T: "e2t1:38000", RANs: []string{"gnb1"}}, derive.Change{Kind: derive.Subscribe, SubID: 101, Endpoint: "hw:4560"})
	return g.View().Routes.Facts
}

func TestUnreachableManagerLeavesInventoryUnchanged(t *testing.T) {
	memnet.Test(t, testUnreachableManagerLeavesInventoryUnchanged)
}

func testUnreachableManagerLeavesInventoryUnchanged(t *testing.T) {
	g := newGroup(t)
	want := seedInventory(t, g)
	m, url := newManager(t, "[]")
	stall := make(chan struct{})
	m.stall = stall
	startSources(t, g, nbi.SourcesConfig{Timeout: 20 * time.Millisecond,
		URLs: nbi.URLs{XApps: "http://127.0.0.1:1/x", E2Ts: url, Subscriptions: "http://127.0.0.1:1/s", Hooks: "http://127.0.0.1:1/h", Target: "http://x/"}})
	eventually(t, "several polls", func() bool { return m.requests() > 5 })
	if got := g.View().Routes.Facts; got != want {
		t.Errorf("the inventory changed to %+v", got.Export())
	}
	close(stall)
}

// A stale response from a manager does not undo a REST call.
func TestPolledDifferenceAppliesOnlyAfterTwoResponses(t *testing.T) {
	memnet.Test(t, testPolledDifferenceAppliesOnlyAfterTwoResponses)
}

func testPolledDifferenceAppliesOnlyAfterTwoResponses(t *testing.T) {
	g := newGroup(t)
	g.facts(t, derive.Change{Kind: derive.PutE2T, E2T: "e1:1", RANs: []string{"a"}}, derive.Change{Kind: derive.PutE2T, E2T: "e2:1"})
	m, url := newManager(t, `[{"e2tAddress":"e1:1","ranNames":["b"]},{"e2tAddress":"e2:1","ranNames":["a"]}]`)
	hold := make(chan struct{})
	m.stall = hold
	startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{E2Ts: url}})
	owner := func(ran string) string { o, _ := g.View().Routes.State().MEIDs.Owner(ran); return o }
	hold <- struct{}{}
	// The first response adds the new RAN. Moving the existing RAN needs a second response.
	eventually(t, "b", func() bool { return owner("b") == "e1:1" })
	eventually(t, "the second poll", func() bool { return m.requests() == 2 })
	if owner("a") != "e1:1" {
		t.Error("a single response moved a RAN")
	}
	// A REST call changes the owner meanwhile, so the next response shows a new, unconfirmed difference.
	g.facts(t, derive.Change{Kind: derive.Associate, E2T: "e3:1", RANs: []string{"a"}})
	hold <- struct{}{}
	eventually(t, "the third poll", func() bool { return m.requests() == 3 })
	if owner("a") != "e3:1" {
		t.Error("a stale response undid a call")
	}
	close(hold)
	eventually(t, "the move", func() bool { return owner("a") == "e2:1" })
}

// A REST call that commits between the comparison and its proposal takes precedence.
func TestConcurrentRESTCallWinsOverPoll(t *testing.T) {
	memnet.Test(t, testConcurrentRESTCallWinsOverPoll)
}

func testConcurrentRESTCallWinsOverPoll(t *testing.T) {
	g := newGroup(t)
	m, url := newManager(t, `[{"e2tAddress":"e1:1","ranNames":["a"]}]`)
	hold := make(chan struct{})
	m.stall = hold
	g.Intercept(func(fsm.Op) error {
		g.Intercept(nil)
		g.facts(t, derive.Change{Kind: derive.Associate, E2T: "e2:1", RANs: []string{"a"}})
		return nil
	})
	startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{E2Ts: url}})
	hold <- struct{}{}
	eventually(t, "the second poll", func() bool { return m.requests() == 2 })
	if owner, _ := g.View().Routes.State().MEIDs.Owner("a"); owner != "e2:1" {
		t.Errorf("a belongs to %q: the call was undone", owner)
	}
	close(hold)
	// The manager keeps reporting the same owner, so that is eventually applied.
	eventually(t, "e1", func() bool { owner, _ := g.View().Routes.State().MEIDs.Owner("a"); return owner == "e1:1" })
}

func TestOnlyTheLeaderPolls(t *testing.T) { memnet.Test(t, testOnlyTheLeaderPolls) }

func testOnlyTheLeaderPolls(t *testing.T) {
	g := newGroup(t)
	m, url := newManager(t, "["+hw+"]")
	var leads atomic.Bool
	var checks atomic.Int64
	changed := make(chan struct{}, 1)
	startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{XApps: url}, Every: time.Hour, LeaderChanged: func() <-chan struct{} { return changed },
		Leads: func() bool { checks.Add(1); return leads.Load() }})
	eventually(t, "leadership checks", func() bool { return checks.Load() > 3 })
	if m.requests() != 0 {
		t.Error("a follower polled")
	}
	leads.Store(true)
	eventually(t, "the xApps", func() bool { return slices.Equal(names(g.View().Routes.Facts.XApps()), []string{"hw"}) })
	// Polling stops when leadership is lost, and resumes immediately when it is regained.
	asked, before := m.requests(), checks.Load()
	leads.Store(false)
	changed <- struct{}{}
	eventually(t, "more leadership checks", func() bool { return checks.Load() > before+3 })
	if m.requests() != asked {
		t.Error("the node polled after losing leadership")
	}
	leads.Store(true)
	eventually(t, "another poll", func() bool { return m.requests() == asked+1 })
}

func TestTheWebHookIsRenewed(t *testing.T) { memnet.Test(t, testTheWebHookIsRenewed) }

func testTheWebHookIsRenewed(t *testing.T) {
	g := newGroup(t)
	appmgr, url := newManager(t, "[]")
	startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{Hooks: url, Target: "http://vip:3800/ric/v1/handles/xapp-handle/"}})
	eventually(t, "renewals", func() bool { return len(appmgr.hooks()) > 2 })
	want := `{"targetUrl":"http://vip:3800/ric/v1/handles/xapp-handle/","eventType":"all","maxRetries":5,"retryTimer":10}`
	for _, got := range appmgr.hooks() {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// If appmgr's list is unavailable, a notification changes only the xApps that it names.
func TestNotificationAppliesIfListIsUnavailable(t *testing.T) {
	memnet.Test(t, testNotificationAppliesIfListIsUnavailable)
}

func testNotificationAppliesIfListIsUnavailable(t *testing.T) {
	g := newGroup(t)
	appmgr, url := newManager(t, "")
	appmgr.respondWith(http.StatusInternalServerError, "")
	f := serve(t, nbi.Config{Cluster: g, XApps: nbi.NewSources(nbi.SourcesConfig{Cluster: g, URLs: nbi.URLs{XApps: url}, Client: client(t)})})
	want := func(want ...string) {
		t.Helper()
		if got := names(g.View().Routes.Facts.XApps()); !slices.Equal(got, want) {
			t.Errorf("xApps %q, want %q", got, want)
		}
	}
	f.want(200, "POST", "/handles/xapp-handle/", announce("deployed", hw))
	f.want(200, "POST", "/handles/xapp-handle/", announce("created", kpimon))
	want("hw", "kpimon")
	f.want(200, "POST", "/handles/xapp-handle/", announce("undeployed", hw))
	want("kpimon")
	f.want(200, "POST", "/handles/xapp-handle/", strings.Replace(announce("deleted", kpimon), "eventType", "event", 1))
	want()
	// If fetching the list hangs, there is still time to apply the notification.
	stall := make(chan struct{})
	appmgr.mu.Lock()
	appmgr.stall = stall
	appmgr.mu.Unlock()
	f.want(200, "POST", "/handles/xapp-handle/", announce("deployed", hw))
	want("hw")
	close(stall)
	appmgr.respondWith(200, "["+strings.ReplaceAll(kpimon, "kpimon", "other")+"]")
	f.want(200, "POST", "/handles/xapp-handle/", announce("deployed", hw))
	want("hw", "other")
}

// Invalid RAN names and endpoints are skipped, and the rest of the response is applied.
func TestInvalidItemsInResponseAreSkipped(t *testing.T) {
	memnet.Test(t, testInvalidItemsInResponseAreSkipped)
}

func testInvalidItemsInResponseAreSkipped(t *testing.T) {
	g := newGroup(t)
	_, e2mgr := newManager(t, `[{"e2tAddress":"e1:1","ranNames":["`+strings.Repeat("x", 32)+`","ok"]}]`)
	_, submgr := newManager(t, `[{"SubscriptionId":1,"ClientEndpoint":["topic:x","noport","a:1"]}]`)
	startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{E2Ts: e2mgr, Subscriptions: submgr}})
	eventually(t, "the rest", func() bool {
		return slices.EqualFunc(g.e2ts(), []derive.E2T{{Address: "e1:1", RANs: []string{"ok"}}}, func(a, b derive.E2T) bool {
			return a.Address == b.Address && slices.Equal(a.RANs, b.RANs)
		}) && len(g.View().Routes.Facts.Subscriptions()) == 1
	})
	if got := g.View().Routes.Facts.Subscriptions()[0].Endpoints; !slices.Equal(got, []string{"a:1"}) {
		t.Errorf("endpoints = %q, want a:1", got)
	}
}

// A RAN whose E2T is missing from e2mgr's list and unreachable loses its owner only after the second response.
func TestRANOfUnlistedE2TIsWithheldAfterTwoResponses(t *testing.T) {
	memnet.Test(t, testRANOfUnlistedE2TIsWithheldAfterTwoResponses)
}

func testRANOfUnlistedE2TIsWithheldAfterTwoResponses(t *testing.T) {
	g := newGroup(t)
	g.facts(t, derive.Change{Kind: derive.Associate, E2T: "e9:1", RANs: []string{"a"}})
	m, url := newManager(t, `[{"e2tAddress":"e1:1","ranNames":["b"]}]`)
	hold := make(chan struct{})
	m.stall = hold
	startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{E2Ts: url}})
	hold <- struct{}{}
	eventually(t, "b", func() bool { return g.View().Routes.State().MEIDs.Len() == 2 })
	close(hold)
	eventually(t, "a gone", func() bool { return g.View().Routes.State().MEIDs.Len() == 1 })
}

func TestRestoredCopyRegistersNoWebHook(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.BecomeCopy(t)
		appmgr, url := newManager(t, "[]")
		startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{Hooks: url, Target: "http://spare:3800/"}})
		time.Sleep(time.Minute)
		if got := appmgr.hooks(); len(got) > 0 {
			t.Errorf("hooks in standby = %q", got)
		}
		g.must(t, fsm.SetStandby{})
		eventually(t, "a registration", func() bool { return len(appmgr.hooks()) > 0 })
	})
}
