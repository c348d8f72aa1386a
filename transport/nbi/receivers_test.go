package nbi_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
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

func TestNewLeaderWithoutManagerURLsReturnsAReceiverPromptly(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.subscribe(1, "b")
		p.setDown("a", true)
		p.after(settleTime, onlySubscriberB)
		p.stopFloe()
		var leads atomic.Bool
		sources := nbi.NewSources(nbi.SourcesConfig{
			Group: p.g, Leads: leads.Load, Reachable: func(context.Context, string) bool { return true },
		})
		go sources.Run(p.t.Context())
		time.Sleep(time.Second)
		leads.Store(true)
		p.after(5*time.Second, bothSubscribers)
	})
}
