package delivery

import (
	"errors"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

const randomName = "7c9e6679-7425-40de-944b-e07fc1f90ae7"

// goneReceivers is a node whose durable topic "a" has an event for a named subscriber, a UUID and a link. All fail.
type goneReceivers struct {
	*Hub
	t      *testing.T
	g      *fakeGroup
	opener *fakeOpener
}

var goneTarget = topics.Identity{Name: "topic.x", Category: "far"}

func startGoneReceivers(t *testing.T, class Class, policies ...fsm.Policy) goneReceivers {
	g, o := newGroup(), newOpener()
	g.create("a")
	g.subscribe("a", "s")
	g.subscribe("a", randomName)
	g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: goneTarget}})
	for _, p := range policies {
		g.Commit(fsm.SetPolicy{Policy: p})
	}

	o.setFail("s", &Failure{class, errors.New("down")})
	o.setFail(randomName, &Failure{class, errors.New("down")})
	o.setFail(goneTarget.Name, &Failure{Hard, errors.New("destroyed")})
	h := start(t, Config{Cluster: g, Opener: o, Budget: openBudgetOn(t, syncedConfig(t), crashfs.New())})
	h.Topic("a").Publish(event("first", nil), nil)
	return goneReceivers{h, t, g, o}
}

// after checks which receivers are left after some more time.
func (n goneReceivers) after(d time.Duration, want string) {
	n.t.Helper()
	time.Sleep(d)

	var left []string
	if n.g.subscribed("a", "s") {
		left = append(left, "named")
	}
	if n.g.subscribed("a", randomName) {
		left = append(left, "uuid")
	}
	if n.g.View().Graph.FindLink("a", goneTarget) != nil {
		left = append(left, "link")
	}
	if got := strings.Join(left, " "); got != want {
		n.t.Fatalf("left: %q, want %q", got, want)
	}
}

var withoutKeep = fsm.Policy{Pattern: "a", Durable: true}

func TestPolicyWithoutKeepRemovesOnlyAUUID(t *testing.T) {
	for _, class := range []Class{Unreachable, Hard} {
		virtual.Test(t, func(t *testing.T) {
			n := startGoneReceivers(t, class, withoutKeep)
			n.after(59*time.Minute, "named uuid link")
			n.after(2*time.Minute, "named link")
			n.after(5*time.Hour, "named link")

			status := strings.Join(append(n.Problems(), n.Warnings()...), "\n")
			for _, command := range []string{"`floe unsubscribe a s`", "`floe unlink a far/x`"} {
				if !strings.Contains(status, command) {
					t.Errorf("the status lacks %s:\n%s", command, status)
				}
			}

			n.opener.setFail("s", nil)
			n.opener.setFail(goneTarget.Name, nil)
			time.Sleep(time.Minute)
			if named, link := n.opener.got("a/s"), n.opener.got("a/topic.x"); len(named) != 1 || len(link) != 1 {
				t.Errorf("after their return, they got %q and %q", named, link)
			}
		})
	}
}

func TestUUIDGetsTheLongestTimeOfOverlappingPolicies(t *testing.T) {
	for keep, want := range map[time.Duration]time.Duration{time.Second: time.Hour, 2 * time.Hour: 2 * time.Hour} {
		virtual.Test(t, func(t *testing.T) {
			n := startGoneReceivers(t, Unreachable, withoutKeep, fsm.Policy{Pattern: "*", Durable: true, Keep: keep})
			n.after(want-time.Minute, "named uuid link")
			n.after(2*time.Minute, "named link")
		})
	}
}

func TestAbsenceCountsFromTheEndOfAnUnlimitedPolicy(t *testing.T) {
	limited := fsm.Policy{Pattern: "a", Durable: true, Keep: time.Hour}
	for _, end := range []fsm.Op{fsm.DropPolicy{Pattern: "a"}, fsm.SetPolicy{Policy: limited}} {
		virtual.Test(t, func(t *testing.T) {
			n := startGoneReceivers(t, Unreachable, withoutKeep)
			n.after(2*time.Hour, "named link")

			n.g.Commit(end)
			n.after(59*time.Minute, "named link")
			n.after(2*time.Minute, "")
		})
	}
}

func TestLiftingTheLimitKeepsTheReceiversThatAreAbsent(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := startGoneReceivers(t, Unreachable, fsm.Policy{Pattern: "a", Durable: true, Keep: time.Hour})
		n.after(59*time.Minute, "named uuid link")

		n.g.setPolicy(withoutKeep)
		n.after(2*time.Hour, "named link")
	})
}

func TestSuccessorOfANamedSubscriberHasNoLimitEither(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := startGoneReceivers(t, Unreachable, withoutKeep)
		time.Sleep(time.Minute)

		moved := n.g.View().Graph.Topic("a").Subscriptions[0]
		moved.Proxy = []byte("elsewhere")
		n.g.Commit(fsm.TakeOver{Topic: "a", Subscription: moved})
		n.after(2*time.Hour, "named link")
	})
}

// A node of any release uses the Keep of a saved backlog or a parcel once the policy has ended, and takes 0 literally.
func TestBacklogOfAnUnlimitedPolicyCarriesAnHour(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		run.cutPower()
		if r := run.subscriber(); r.situation().keep != time.Hour || r.unlimited.Load() {
			t.Errorf("after a restart: %+v", r.situation())
		}
	})
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		run.Pause()
		if parcels := run.release(10); len(parcels) != 1 || parcels[0].Keep != time.Hour {
			t.Errorf("handed over: %+v", parcels)
		}
	})
}

func TestFullSpoolNamesTheCommandThatRemovesItsHolder(t *testing.T) {
	for want, receiver := range map[string]fsm.Op{
		"`floe unsubscribe a t`":  fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "t"}}},
		"`floe unlink a far/x`":   fsm.Link{From: "a", Remote: &topics.Remote{Identity: goneTarget}},
		"`floe group remove a g`": fsm.AddGroup{Topic: "a", Name: "g"},
	} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.g.unsubscribe("a", "s")
			run.g.Commit(receiver)
			for run.Topic("a").PublishAndConfirm(t.Context(), numberedEvent(0, 20_000)) == nil {
			}
			if got := strings.Join(run.spoolProblems().Problems(), "\n"); !strings.Contains(got, want) {
				t.Errorf("got %q, want %s", got, want)
			}
		})
	}
}
