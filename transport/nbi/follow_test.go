package nbi_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/absence"
	"floe/transport/nbi"
)

// follow replaces floe by one that only polls e2mgr, with c's other settings.
func (p *platform) follow(c nbi.SourcesConfig) {
	p.stopFloe()
	c.Cluster, c.Client, c.URLs = p.g, &http.Client{Transport: p}, nbi.URLs{E2Ts: "http://e2mgr"}
	p.sources = nbi.NewSources(c)
	ctx, cancel := context.WithCancel(p.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = p.sources.Run(ctx) })
	p.stop = func() { cancel(); running.Wait() }
}

func TestWithheldItemsLastADayAndEachTransitionIsLoggedOnce(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		var log bytes.Buffer
		var down atomic.Bool
		p.follow(nbi.SourcesConfig{
			Every: time.Hour, Confirm: time.Hour, Retry: time.Hour, Log: hclog.New(&hclog.LoggerOptions{Output: &log}),
			Reachable: func(context.Context, string) bool { return !down.Load() },
		})
		p.restartDatabase()
		p.after(4*time.Hour, everything)
		down.Store(true)
		p.after(22*time.Hour, "1>a xApp>a")
		down.Store(false)
		p.after(3*time.Hour, everything)
		down.Store(true)
		p.after(27*time.Hour, "1>a xApp>a")
		p.wantProblems()
		p.stopFloe()
		if text := log.String(); strings.Count(text, "\n") != 6 || strings.Count(text, "E2T e:1, RAN g at e:1") != 6 {
			t.Errorf("want kept, withheld, restored, kept, withheld and dropped:\n%s", text)
		}
	})
}

func TestFormerLeaderReportsNothingAboutTheManagers(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		var deposed atomic.Bool
		p.follow(nbi.SourcesConfig{
			Leads: func() bool { return !deposed.Load() }, Reachable: func(context.Context, string) bool { return true },
		})
		p.restartDatabase()
		p.after(settleTime, everything)
		p.setDown("e2mgr", true)
		p.after(settleTime, everything)
		if got := strings.Join(p.sources.Problems(), "\n"); !strings.Contains(got, "connection refused") {
			t.Errorf("problems of the leader: %s", got)
		}
		deposed.Store(true)
		p.after(settleTime, everything)
		p.wantProblems()
	})
}

func TestHundredsOfUnreachableSubscribersAreAllWithheld(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.stopFloe()
		for i := range 300 {
			p.subscribe(2+i, fmt.Sprint("x", i))
			p.setDown(fmt.Sprint("x", i), true)
		}
		p.restartFloe()
		if n := len(p.routed()); n != 304 {
			t.Fatalf("%d items have routes", n)
		}
		p.restartDatabase()
		p.after(settleTime, everything)
	})
}

func TestProbesOfALeaderThatWasAwayWithholdNothing(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		p := runningRIC(t, newGroup(t))
		var leave sync.Once
		p.follow(nbi.SourcesConfig{Presence: n.Watch, Timeout: time.Minute, Reachable: func(context.Context, string) bool {
			var err error
			leave.Do(func() {
				n.Leave(10 * time.Second)
				err = n.IO()
				time.Sleep(10 * time.Second)
			})
			return err == nil
		}})
		p.restartDatabase()
		for range 180 {
			p.after(time.Second, everything)
		}
	})
}

func TestExpiryOfWithheldItemsStartsAgainAfterTheLeaderWasAway(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		p := runningRIC(t, newGroup(t))
		var up atomic.Bool
		p.follow(nbi.SourcesConfig{
			Presence: n.Watch, Expire: 5 * time.Minute,
			Reachable: func(context.Context, string) bool { return n.IO() == nil && up.Load() },
		})
		p.restartDatabase()
		p.after(2*time.Minute, "1>a xApp>a")
		n.Leave(5 * time.Minute)
		p.after(9*time.Minute, "1>a xApp>a")
		up.Store(true)
		p.after(time.Minute, everything)
	})
}
