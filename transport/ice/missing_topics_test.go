package ice

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
)

func TestOnewayEventsForAMissingTopicAreCountedAndShown(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t, "IceStorm", makeTopics("a")...)
		f := startService(t, g, nil)
		c := f.dial(t)
		for range 3 {
			c.send(request(0, obj("IceStorm", "gone.publish"), "op", 0, nil))
		}
		c.send(request(0, obj("IceStorm", "a.publish"), "op", 0, nil))
		c.send(request(0, obj("IceStorm", "topic.gone"), "destroy", 0, nil))
		c.send(request(0, obj("Other", "gone.publish"), "op", 0, nil))
		c.call(obj("IceStorm", "gone.publish"), "op", 0, nil) // this publisher is told

		got := strings.Join(f.Findings().Warnings(), "\n")
		if f.WithoutTopic() != 3 || !strings.Contains(got, `topic "gone" did not exist (3, `) || !strings.Contains(got, "create the topic") {
			t.Errorf("%d events, and the warnings %q", f.WithoutTopic(), got)
		}

		g.must(t, fsm.CreateTopic{Name: "gone"})
		if got := f.Findings(); len(got) != 1 || strings.Contains(got[0].Text, "create the topic") {
			t.Errorf("with the topic: %v", got)
		}
		time.Sleep(missingShown)
		if got := f.Findings(); len(got) > 0 {
			t.Errorf("later: %v", got)
		}
	})
}

func TestNamesOfMissingTopicsAreLimited(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm"), nil)
		c := f.dial(t)
		for i := range 100 {
			time.Sleep(time.Millisecond)
			c.send(request(0, obj("IceStorm", fmt.Sprint(i+100, strings.Repeat("x", 10_000), ".publish")), "op", 0, nil))
		}
		virtual.Wait()

		got := f.Findings()
		if len(got) != maxMissingTopics || len(got[0].Topic) != maxMissingName || !strings.HasPrefix(got[0].Topic, "190x") {
			t.Errorf("got %.300v", got)
		}
	})
}
