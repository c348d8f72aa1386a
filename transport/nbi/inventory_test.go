package nbi_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/transport/nbi"
)

// everything is what inRunningRIC starts with.
const everything = "1>a E2T>e g>e xApp>a"

func inRunningRIC(t *testing.T, test func(p *platform)) {
	memnet.Test(t, func(t *testing.T) { test(runningRIC(t, newGroup(t))) })
}

func runningRIC(t *testing.T, g *group) *platform {
	p := newPlatform(t, g)
	p.connectRAN("g", "e")
	p.register("a")
	p.subscribe(1, "a")
	p.after(settleTime, everything)
	p.wantProblems()
	return p
}

func (p *platform) forget(host string) {
	p.g.facts(p.t, derive.Change{Kind: derive.Forget, Endpoint: host + ":1"})
}

func TestEmptyListsRemoveNothingThatIsAlive(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		version := p.g.View().TableVersion()
		p.restartDatabase()
		p.restartAppmgr()
		p.after(expireTime+settleTime, everything)
		p.wantProblems("a (a:1)", "E2T e:1, RAN g at e:1")
		p.wantWarnings("subscription 1 of a:1")
		if p.g.View().TableVersion() != version {
			t.Error("the table changed in between")
		}
		p.deregister("a")
		p.deleteE2T("e")
		p.wantProblems()
		p.wantWarnings()
	})
}

func TestIDThatAnXAppRegistersItselfKeepsItsRouteAndIsOnlyAWarning(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.wantWarnings()
		for range 3 {
			p.subscribe(61001, "a")
			p.edit(func() { delete(p.subs, 61001) }) // submgr does not know of the call
			p.after(time.Minute, "1>a 61001>a E2T>e g>e xApp>a")
			p.wantProblems()
		}
		p.after(settleTime, "1>a 61001>a E2T>e g>e xApp>a")
		p.wantProblems()
		p.wantWarnings("subscription 61001 of a:1; an xApp may have registered")
	})
}

func TestUnlistedAndUnreachableItemsAreWithheldUntilTheyReturnOrExpire(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		setDown := func(down bool) { p.setDown("a", down); p.setDown("e", down) }
		setDown(true)
		p.after(settleTime, everything)
		p.restartAppmgr()
		p.after(settleTime, "E2T>e g>e")
		p.restartDatabase()
		p.after(expireTime-2*settleTime, "")
		p.wantProblems("forget HOST:PORT: xApp a:1, E2T e:1, RAN g at e:1, subscription 1 of a:1")
		p.restartFloe()
		setDown(false)
		p.after(2*time.Second, everything)

		setDown(true)
		p.after(2*expireTime+2*settleTime, "")
		p.wantProblems()
		setDown(false)
		p.after(settleTime, "")
		if x := p.g.View().Routes.Facts.Export(); len(x.XApps)+len(x.E2Ts)+len(x.Subscriptions)+len(x.Exceptions) > 0 {
			t.Errorf("left after the expiry: %+v", x)
		}
	})
}

func TestReusedSubscriptionIDHasOnlyItsNewOwner(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.restartDatabase()
		p.subscribe(1, "b")
		p.after(0, "1>b E2T>e g>e xApp>a")
		p.edit(func() { p.subs[1] = []string{"c"} })
		p.after(settleTime, "1>c E2T>e g>e xApp>a")
		p.g.facts(t, derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "a:1"}) // as an older release left it
		p.after(settleTime, "1>c E2T>e g>e xApp>a")
	})
}

func TestSubscriptionRoutesFollowTheirXApp(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.deregister("a")
		p.after(0, "E2T>e g>e")
		p.wantProblems()
		p.restartFloe()
		p.after(expireTime+settleTime, "E2T>e g>e")
		p.wantProblems()
		p.register("a")
		p.after(0, everything)
		p.forget("a")
		p.after(settleTime, "E2T>e g>e xApp>a")
		p.register("a")
		p.after(0, everything)
		p.forget("a")
		p.restartDatabase()
		p.subscribe(1, "a")
		p.after(0, everything)
	})
}

func TestListsUndoCallsOnlyIfTheyLastAndTheApplicationRuns(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.subscribe(2, "b")
		p.subscribe(3, "b")
		p.setDown("a", true)
		p.hook("undeployed", "a")
		p.connectRAN("g", "f")
		p.deleteE2T("e")
		p.unsubscribe(2)
		p.subscribe(3, "c")
		p.edit(func() {
			p.e2ts["e"], p.rans["g"], p.rans["h"] = true, "e", "e"
			p.subs[2], p.subs[3] = []string{"b"}, []string{"b"}
		})
		for range 2 {
			p.restartFloe()
			p.after(29*time.Second, "3>b 3>c E2T>f g>f")
		}
		p.after(2*time.Second, "2>b 3>b 3>c E2T>e E2T>f g>e h>e")
		p.wantProblems("remove it at appmgr: xApp a:1")
		p.wantWarnings("floe routes forget 'subscription 3 of c:1'")
		p.setDown("a", false)
		p.register("a")
		p.wantProblems()
		p.wantWarnings("subscription 3 of c:1")
	})
}

func TestLateOrLostNotificationDoesNotRemoveARegisteredXApp(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.hook("undeployed", "a")
		p.after(0, everything)
		p.deregister("a")
		p.edit(func() { p.xapps["a"] = true })
		p.after(settleTime, everything)
	})
}

func TestManagerThatStaysUnreachableIsAProblem(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.setDown("e2mgr", true)
		p.restartFloe()
		p.after(9*time.Second, everything)
		p.wantProblems()
		p.after(settleTime, everything)
		p.wantProblems("e2mgr is unreachable")
		p.setDown("e2mgr", false)
		p.after(10*time.Second, everything)
		p.wantProblems()
	})
}

func TestStandbyFollowsTheListsButNotALostDatabase(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.g.must(t, fsm.SetStandby{On: true})
		p.handler = nil
		p.connectRAN("h", "e")
		p.subscribe(2, "a")
		p.after(settleTime, "1>a 2>a E2T>e g>e h>e xApp>a")
		p.disconnectRAN("h")
		p.unsubscribe(2)
		p.after(20*time.Second, everything)
		p.restartDatabase()
		p.after(settleTime, everything)
	})
}

func TestExceptionsAreDroppedIfNoManagerIsPolled(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t)
		want := seedInventory(t, g).State().Digest()
		g.facts(t, derive.Change{Kind: derive.Dissociate, E2T: "e2t1:38000", RANs: []string{"gnb2"}})
		startSources(t, g, nbi.SourcesConfig{})
		time.Sleep(time.Second)
		if f := g.View().Routes.Facts; len(f.Exceptions()) > 0 || f.State().Digest() != want {
			t.Errorf("inventory: %+v", f.Export())
		}
	})
}

func TestProbeThatDoesNotFinishWithholdsNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t)
		want := seedInventory(t, g)
		_, url := newManager(t, "[]")
		startSources(t, g, nbi.SourcesConfig{URLs: nbi.URLs{E2Ts: url},
			Reachable: func(ctx context.Context, _ string) bool { <-ctx.Done(); return false }})
		time.Sleep(time.Minute)
		if got := g.View().Routes.Facts; got != want {
			t.Errorf("the inventory changed to %+v", got.Export())
		}
	})
}

func TestImportKeepsPollsFromRoutingWhatRtmgrHasDropped(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.restartAppmgr()
		for range 2 {
			found, err := nbi.Read(p.g.View().Routes.Facts, []string{`{"RouteTable":["newrt|start","newrt|end"]}`})
			if err != nil || !strings.Contains(strings.Join(found.Notes, ""), "subscription 1 of a:1") {
				t.Fatal(found.Notes, err)
			}
			p.g.facts(t, found.Changes...)
			p.after(settleTime, "E2T>e g>e")
		}
	})
}

func TestSubscriptionCallsWaitForTheE2TsButNotBeyond500ms(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, awaited := newGroup(t), make(chan uint64, 1)
		f := serve(t, nbi.Config{Cluster: g, AwaitE2Ts: func(ctx context.Context, v uint64) { <-ctx.Done(); awaited <- v }})
		for _, c := range [][3]string{
			{"POST", "", `{"address":"a","port":1,"subscription_id":1}`}, {"PUT", "/1", `[{"address":"b","port":1}]`},
		} {
			start := time.Now()
			f.want(201, c[0], "/handles/xapp-subscription-handle"+c[1], c[2])
			if took := time.Since(start); took > 500*time.Millisecond || len(awaited) == 0 || <-awaited != g.View().TableVersion() {
				t.Errorf("%s took %v, or did not await its version", c[0], took)
			}
		}
	})
}
