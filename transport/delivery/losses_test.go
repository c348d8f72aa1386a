package delivery

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

func (d *durableRun) takeAll() []*Event { return d.subscriber().Take(nil, 5, 1<<20) }

func (d *durableRun) unsubscribe() { d.g.unsubscribe("a", "s") }

// restartAfter stops the node, changes its disk or the state, and starts it again.
func (d *durableRun) restartAfter(change func()) {
	d.Suspend()
	d.Save(d.t.Context())
	change()
	d.disk.SyncAll()
	d.cutPower()
}

// handOverAfter changes the state while the backlog is on its way to another node.
func (d *durableRun) handOverAfter(change func()) {
	d.Pause()
	parcels := d.release(3)
	change()
	d.disk = crashfs.New()
	d.cutPower()
	if _, err := d.Adopt(d.t.Context(), parcels); err != nil {
		d.t.Fatal(err)
	}
}

func TestLossOfDurableEventsIsAProblemUnlessItWasRequested(t *testing.T) {
	const segment = "0000000000000001.events"
	for name, c := range map[string]struct {
		lose             func(*durableRun)
		problem, warning string
	}{
		"delivered":                       {lose: func(d *durableRun) { d.expect("a/s", 0, 3) }},
		"expired":                         {lose: func(d *durableRun) { d.g.setPolicy(fsm.Policy{Durable: true, MaxAge: time.Second}) }},
		"unsubscribed":                    {(*durableRun).unsubscribe, "", "the subscription was removed (unsubscribe)"},
		"destroyed":                       {func(d *durableRun) { d.g.Commit(fsm.DestroyTopic{Name: "a"}) }, "", "the topic was destroyed"},
		"unsubscribed during a hand-over": {func(d *durableRun) { d.handOverAfter(d.unsubscribe) }, "", "(unsubscribe)"},
		"garbage without a manifest": {lose: func(d *durableRun) {
			d.unsubscribe()
			time.Sleep(time.Minute)
			d.restartAfter(func() { d.disk.Open(segment, os.O_WRONLY|os.O_CREATE) })
		}},

		"refused":            {func(d *durableRun) { d.subscriber().Reject(thrown, d.takeAll()...) }, "refused and so lost 3 events", ""},
		"lost by the sender": {func(d *durableRun) { d.subscriber().Lose(len(d.takeAll()), Doubtful) }, "3 queued events were dropped", ""},
		"dropped by the sender": {func(d *durableRun) {
			for _, ev := range d.takeAll() {
				d.subscriber().Drop(ev, TooLarge)
			}
		}, `subscriber "s" of topic "a": too_large`, ""},
		"segment deleted": {func(d *durableRun) {
			d.restartAfter(func() { d.disk.Remove(segment) })
			d.takeAll()
		}, "3 queued events were dropped", ""},
		"segment corrupt": {func(d *durableRun) {
			d.restartAfter(func() {
				f, _ := d.disk.Open(segment, os.O_WRONLY)
				f.WriteAt([]byte(strings.Repeat("x", 500)), 0)
			})
			d.takeAll()
		}, "3 queued events were dropped", ""},
		"manifest and spare deleted": {func(d *durableRun) {
			d.restartAfter(func() {
				d.disk.Remove("manifest")
				d.disk.Remove(spareManifest)
			})
			if files, _ := d.disk.List(); !strings.Contains(fmt.Sprint(files), "set-aside-") {
				d.t.Errorf("the events are not set aside: %v", files)
			}
		}, "manifest is missing", ""},
	} {
		t.Run(name, func(t *testing.T) {
			withDurableTopic(t, func(t *testing.T, run *durableRun) {
				run.acknowledged("a", 0, 3)
				c.lose(run)
				time.Sleep(5 * time.Second)
				if events, _ := run.DurableBacklog(); events != 0 {
					t.Errorf("%d events are still queued", events)
				}
				run.wantStatus(c.problem, c.warning)
				found := run.Findings()
				if found.Has(finding.EventsLost) != (c.problem != "") || found.Has(finding.Discarded) != (c.warning != "") {
					t.Errorf("wrong codes: %q", found)
				}
			})
		})
	}
}

func TestRemovalOfAnOrdinaryLinkIsAProblemUnlessItWasRequested(t *testing.T) {
	target := topics.Identity{Name: "topic.x"}
	for _, want := range []finding.Code{finding.Discarded, finding.EventsLost} {
		virtual.Test(t, func(t *testing.T) {
			g := retryForeverGroup()
			g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: target}})
			run := startOn(t, g, syncedConfig(t), crashfs.New())
			run.publish("a", 0, 3, 8)
			if want == finding.Discarded {
				g.Commit(fsm.Unlink{From: "a", Target: target})
			} else {
				link := run.receivers()[0]
				g.Commit(fsm.Reap{Verdicts: []fsm.Verdict{{Topic: link.topic, Identity: target, Serial: link.serial}}})
			}
			time.Sleep(5 * time.Second)
			if found := run.Findings(); len(found) != 1 || found[0].Code != want {
				t.Errorf("got %q, want %s", found, want)
			}
			time.Sleep(lossShown)
			if found := run.Findings(); len(found) > 0 {
				t.Errorf("the report does not end: %q", found)
			}
		})
	}
}

func TestCauseNamesTheChangeThatRemovedTheReceiver(t *testing.T) {
	sub := func(name string, made bool) []fsm.SubscriptionChange {
		return []fsm.SubscriptionChange{{Topic: "A", Identity: topics.Identity{Category: "c", Name: name}, Made: made}}
	}
	r := pastRemovalsIn([]*fsm.Change{
		{Kind: fsm.KindUnsubscribe, Subscriptions: sub("left", false)},
		{Kind: fsm.KindReap, Subscriptions: sub("dead", false)},
		{Kind: fsm.KindSubscribe, Subscriptions: sub("dead", true)},
		{Kind: fsm.KindEndSubscriptions, Subscriptions: sub("lapsed", false)},
		{Kind: fsm.KindLink, Links: []fsm.LinkChange{{Is: &topics.Link{Serial: 4}}}},
		{Kind: fsm.KindUnlink, Links: []fsm.LinkChange{{Was: &topics.Link{Serial: 4}}}},
		{Kind: fsm.KindBatch, Topics: []fsm.TopicChange{{ID: 2}, {ID: 3, Made: true}}},
	})
	gone := ErrReceiverGone
	for _, c := range []struct {
		Discard
		want      string
		requested bool
	}{
		{Discard{Topic: "A", Receiver: "c/left", Cause: gone}, "the subscription was removed (unsubscribe)", true},
		{Discard{Topic: "B", Receiver: "c/left", Cause: gone}, "the subscription was removed", false},
		{Discard{Topic: "A", Receiver: "c/dead", Cause: gone}, "it was removed as dead", false},
		{Discard{Topic: "A", Receiver: "c/dead", Cause: errors.New("timeout")}, "it was removed after a failure: timeout", false},
		{Discard{Link: true, Serial: 4, Cause: gone}, "the link was removed (unlink)", true},
		{Discard{Link: true, Cause: errLinkMoved}, "they were in flight when the link moved, and may have reached its old address", false},
		{Discard{Serial: 4, Cause: gone}, "the link was removed (unlink)", true},
		{Discard{TopicID: 2, Cause: ErrTopicGone}, "the topic was destroyed (apply)", true},
		{Discard{TopicID: 3, Cause: ErrTopicGone}, "the topic was destroyed", true},
		{Discard{Cause: ErrOtherCluster}, "this node now belongs to another cluster", false},
	} {
		if got, requested := r.cause(c.Discard); got != c.want || requested != c.requested {
			t.Errorf("%+v: got %q, %t", c, got, requested)
		}
	}
	if _, requested := r.cause(Discard{Topic: "A", Receiver: "c/lapsed", Cause: gone}); requested {
		t.Error("the end of a certificate counts as requested")
	}
	r = pastRemovalsIn([]*fsm.Change{{Kind: fsm.KindCommitRestore}, {Kind: fsm.KindLink}})
	if got, _ := r.cause(Discard{Cause: gone}); got != "a backup without it was restored" {
		t.Error(got)
	}
}

func TestEveryDiscardIsLoggedAndTheLargestAreListedForAWhile(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var log strings.Builder
		h := start(t, Config{Cluster: newGroup(), Node: "n1", Log: hclog.New(&hclog.LoggerOptions{Output: &log})})
		h.discards.add(Discard{Topic: "A", Receiver: "s1", Events: 100, Cause: ErrTopicGone})
		h.discards.add(Discard{Topic: "A", Receiver: "s2", Events: 200, Cause: ErrTopicGone})
		h.discards.add(Discard{Topic: "C", Receiver: "l", Link: true, Events: 50, Cause: ErrTopicGone})
		h.discards.add(Discard{Topic: "B", Events: 1, Cause: crashed.Err, Durable: true})
		for i := range maxReported {
			h.discards.add(Discard{Topic: fmt.Sprint(i), Events: 2, Cause: crashed.Err})
		}
		time.Sleep(lossShown - time.Second)
		virtual.Wait()
		if n := strings.Count(log.String(), "[WARN]  backlog discarded"); n != maxReported+4 {
			t.Errorf("%d warnings in the log:\n%s", n, &log)
		}
		got := h.Warnings()
		for _, want := range []string{
			`node n1 discarded 300 queued events for subscriber "s1" and others of topic "A" at 2000-01-01T00:00:00Z: the topic was destroyed`,
			`50 queued events for link "l" of topic "C"`, "4 queued events of other backlogs",
		} {
			if len(got) != maxReported+1 || !strings.Contains(strings.Join(got, "\n"), want) {
				t.Errorf("want %q in %q", want, got)
			}
		}
		if p := h.Problems(); len(p) != 1 || !strings.Contains(p[0], "1 queued event of other backlogs") {
			t.Errorf("problems: %q", p)
		}
		time.Sleep(2 * time.Second)
		if len(h.Warnings())+len(h.Problems()) > 0 {
			t.Error("the lines do not expire")
		}
	})
}
