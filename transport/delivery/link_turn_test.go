package delivery

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
)

// linkedGroup has the topic "a", with the subscriber "s" and a link to "x".
func linkedGroup() *fakeGroup {
	g := retryForeverGroup("s")
	g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "x"}, Proxy: []byte("x")}})
	return g
}

func TestCrashLosesOneRequestOnlyOfALinkThatWasSendingItsBacklog(t *testing.T) {
	const events = 300
	for name, c := range map[string]struct {
		receiver      string
		size          int
		before, after time.Duration // the only take
		lost          int
	}{
		"between turns":      {receiver: "a/link x", size: 8, before: time.Second, after: 20 * time.Second, lost: 100},
		"large events":       {receiver: "a/link x", size: 4000, before: time.Second, after: 20 * time.Second, lost: 32},
		"stalled":            {receiver: "a/link x", size: 8, before: time.Second, after: 31 * time.Second},
		"kept up until then": {receiver: "a/link x", size: 8, after: 3 * time.Second},
		"subscriber":         {receiver: "a/s", size: 8, before: time.Second, after: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				g, config := linkedGroup(), syncedConfig(t)
				run := startSynced(t, g, config)
				run.publish("a", 0, events, c.size)
				time.Sleep(c.before)
				found, _ := run.opener.receivers.Load(c.receiver)
				r := found.(*Receiver)
				taken := len(r.Take(nil, 100, 1<<20))
				r.Done(taken)
				time.Sleep(c.after)
				run.crash()
				startSynced(t, g, config).expect(c.receiver, taken+c.lost, events)
			})
		})
	}
}

func TestCrashLosesNoEventThatArrivedAfterTheLastTurnOfALink(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, config := linkedGroup(), syncedConfig(t)
		run := startSynced(t, g, config)
		run.publish("a", 0, 80, 8)
		time.Sleep(config.Sync)
		run.expect("a/link x", 0, 80)
		run.publish("a", 80, 200, 8)
		time.Sleep(3 * config.Sync)
		run.crash()
		startSynced(t, g, config).expect("a/link x", 80, 200)
	})
}

func TestCleanStopKeepsWhatALinkHasReserved(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, config := linkedGroup(), syncedConfig(t)
		run := startSynced(t, g, config)
		run.publish("a", 0, 300, 8)
		time.Sleep(config.Sync)
		run.take("a/link x", 100)
		time.Sleep(3 * config.Sync)
		run.Suspend()
		run.Save(t.Context())
		run.budget.Close()
		startSynced(t, g, config).expect("a/link x", 100, 300)
	})
}

func TestLogTellsASlowLinkFromASlowClient(t *testing.T) {
	var log strings.Builder
	virtual.Test(t, func(t *testing.T) {
		config := syncedConfig(t)
		config.Log = hclog.New(&hclog.LoggerOptions{Output: &log})
		run := startSynced(t, linkedGroup(), config)
		run.publish("a", 0, 10, 8)
		time.Sleep(slowAge)
		run.budget.checkSlow(nil)
	})
	for _, want := range []string{"slow link, its backlog is waiting: kind=link", "slow client, its backlog is waiting: kind=subscriber"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &log)
		}
	}
}
