package nbi_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/absence"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/transport/nbi"
)

const (
	bothSubscribers = "1>a 1>b E2T>e g>e xApp>a"
	onlySubscriberB = "1>b E2T>e g>e xApp>a"
)

func TestListedReceiverLosesItsCopiesWhileItIsLongUnreachable(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.subscribe(1, "b")
		for _, down := range []bool{true, false, true} {
			p.setDown("a", down)
			p.after(19*time.Second, bothSubscribers)
		}
		p.after(12*time.Second, onlySubscriberB)
		p.wantProblems("get no copies")
		p.restartFloe()
		p.after(time.Second, onlySubscriberB)
		p.register("a")
		p.after(19*time.Second, bothSubscribers)
		p.after(12*time.Second, onlySubscriberB)
		p.setDown("a", false)
		p.after(2*time.Second, bothSubscribers)
		p.wantProblems()
	})
}

func TestUnreachableSubscriberLosesItsOwnRouteOnceAnotherXAppIsReached(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		const complete = "1>a E2T>e g>e xApp>a xApp>b"
		p.register("b")
		p.setDown("a", true)
		p.setDown("b", true)
		p.after(settleTime, complete)
		p.wantProblems()
		p.setDown("b", false)
		p.after(2*time.Second, "E2T>e g>e xApp>a xApp>b")
		p.wantProblems("no indications")
		p.setDown("a", false)
		p.after(2*time.Second, complete)
	})
}

func TestReceiverKeepsItsCopiesBelowVersion7InAnImportAndInStandby(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := &group{fakecluster.New(fsm.New(fsm.Config{}))}
		g.must(t, fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.Version6})
		p := runningRIC(t, g)
		p.subscribe(1, "b")
		p.setDown("a", true)
		p.after(settleTime, bothSubscribers)
		g.must(t, fsm.RaiseVersion{Version: fsm.Version7})
		p.after(19*time.Second, bothSubscribers)
		p.after(settleTime, onlySubscriberB)

		facts := g.View().Routes.Facts
		found, err := nbi.Read(facts, []string{`{"RouteTable":["newrt|start","newrt|end"]}`})
		if err != nil {
			t.Fatal(err)
		}
		if imported, _, err := facts.ApplyAll(found.Changes); err != nil || len(imported.Unreachable()) > 0 {
			t.Errorf("unreachable after an import: %v, %v", imported.Unreachable(), err)
		}
		g.must(t, fsm.SetStandby{On: true})
		p.after(settleTime, bothSubscribers)
	})
}

func TestReceiverKeepsItsCopiesIfItsProbesDoNotFinish(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.subscribe(1, "b")
		p.follow(nbi.SourcesConfig{Reachable: func(ctx context.Context, endpoint string) bool {
			<-ctx.Done()
			return endpoint != "a:1"
		}})
		p.after(settleTime, bothSubscribers)
	})
}

func TestFailedProbesCountOnlySinceTheLeaderReturned(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		p := runningRIC(t, newGroup(t))
		p.subscribe(1, "b")
		p.follow(nbi.SourcesConfig{Presence: n.Watch, Reachable: func(_ context.Context, endpoint string) bool {
			return n.IO() == nil && endpoint != "a:1"
		}})
		time.Sleep(5 * time.Second)
		n.Leave(time.Minute)
		p.after(75*time.Second, bothSubscribers)
		p.after(settleTime, onlySubscriberB)
	})
}

func TestFailedProbesOfAnEarlierTermDoNotCount(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		var deposed atomic.Bool
		p.subscribe(1, "b")
		p.follow(nbi.SourcesConfig{
			Leads:     func() bool { return !deposed.Load() },
			Reachable: func(_ context.Context, endpoint string) bool { return endpoint != "a:1" },
		})
		time.Sleep(5 * time.Second)
		deposed.Store(true)
		time.Sleep(time.Minute)
		deposed.Store(false)
		p.after(19*time.Second, bothSubscribers)
		p.after(settleTime, onlySubscriberB)
	})
}

func TestReceiverThatRespondsBetweenTwoPollsKeepsItsCopies(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.subscribe(1, "b")
		p.setDown("a", true)
		p.restartFloe()
		time.Sleep(13 * time.Second)
		p.setDown("a", false)
		time.Sleep(4 * time.Second)
		p.setDown("a", true)
		p.after(19*time.Second, bothSubscribers)
	})
}

func TestKnownReceiverOfALoadedRouteIsUnreachableOnlyWhileAnotherIsAlive(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		expect := func(after time.Duration, want string) {
			p.t.Helper()
			time.Sleep(after)
			if got := strings.Join(p.g.View().Routes.Facts.Unreachable(), " "); got != want {
				p.t.Errorf("unreachable: %q, want %q", got, want)
			}
		}
		const table = "newrt|start\nmse|100|-1|known:1;unknown:1,other:1\nmse|101|-1|alone:1\nnewrt|end\n"
		p.g.must(p.t, fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(routing.Parse(table, routing.Options{}).Update)})
		p.g.must(p.t, fsm.RegisterApp{Name: "pod:1", Node: "n1", Control: []string{"known:2"}})
		p.g.must(p.t, fsm.RegisterApp{Name: "alone:1", Node: "n1", Control: []string{"alone:2"}})
		stored := p.g.View().Routes.State().Table
		for _, host := range []string{"known", "unknown", "other", "alone"} {
			p.setDown(host, true)
		}
		expect(settleTime, "")
		p.setDown("other", false)
		expect(3*time.Second, "known:1")
		if changed := routing.DiffTables(stored, p.g.View().Routes.State().Table); len(changed) > 0 {
			p.t.Errorf("stored routes have changed: %v", changed)
		}
		p.g.must(p.t, fsm.RegisterApp{Name: "pod:1", Node: "n1", Control: []string{"moved:2"}})
		expect(settleTime, "known:1")
		p.setDown("known", false)
		expect(3*time.Second, "")
	})
}
