package delivery

import (
	"errors"
	"strings"
	"testing"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/internal/icelink"
)

var locatorDown = &Failure{Class: Unsupported, Err: icelink.ErrLocatorFailed}

func TestSubscriberThatKeepsWaitingForTheLocatorIsAProblem(t *testing.T) {
	for _, durable := range []bool{false, true} {
		virtual.Test(t, func(t *testing.T) {
			g := retryForeverGroup("s", "healthy")
			if durable {
				g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}})
			}
			run := startRun(t, g, syncedConfig(t))
			run.opener.setFail("s", locatorDown)
			run.publish(0, 1)
			time.Sleep(heldUpAfter - time.Second)
			if got := run.Problems(); len(got) > 0 {
				t.Errorf("a short outage is a problem: %q", got)
			}

			time.Sleep(10 * time.Second)
			got := run.Findings()
			if len(got) != 1 || got[0].Code != finding.DeliveryStuck || got[0].Topic != "a" || !strings.Contains(got[0].Text, "registry") {
				t.Errorf("durable %v: got %v, want only the problem of the locator", durable, got)
			}

			run.opener.setFail("s", &Failure{Err: errors.New("away")})
			time.Sleep(10 * time.Second)
			if got := run.Problems(); len(got) > 0 {
				t.Errorf("another failure is a problem: %q", got)
			}
		})
	}
}

func TestFailureOfTheLocatorIsNoProblemUnlessItKeepsEventsWaiting(t *testing.T) {
	failTwice := func(r *Receiver) {
		for range 2 {
			r.Fail(*locatorDown)
			time.Sleep(heldUpAfter)
		}
	}
	for name, history := range map[string]func(*Receiver){
		"the next query is slow": func(r *Receiver) { r.Fail(*locatorDown) },
		"it has recovered": func(r *Receiver) {
			failTwice(r)
			r.Done(len(r.Take(nil, 1, 1<<20)))
		},
		"no event is left": func(r *Receiver) {
			failTwice(r)
			r.Lose(len(r.Take(nil, 2, 1<<20)), Doubtful)
		},
	} {
		virtual.Test(t, func(t *testing.T) {
			h := start(t, Config{Cluster: retryForeverGroup("s", "away"), Opener: &pollingOpener{}})
			syncedRun{Hub: h}.publish("a", 0, 2, 8)
			both := h.receivers()
			history(both[0])
			both[1].Fail(Failure{Err: errors.New("away")}) // without any outage, the hub would check no receiver
			time.Sleep(time.Minute)
			if got := h.Problems(); len(got) > 0 {
				t.Errorf("%s: %q", name, got)
			}
		})
	}
}
