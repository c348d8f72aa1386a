package server

import (
	"os"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func TestSpoolThatHasVanishedIsAProblemOnlyWithDurableTopics(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		data, parent, durable := t.TempDir(), t.TempDir(), []fsm.Policy{{Durable: true}}
		start := func() missingSpool {
			m := findMissingSpool(data, spoolUnder(parent, "n1"))
			dir, _ := spoolDir(parent, data, "n1")
			findFormerSpools(data, dir)
			return m
		}
		want := func(when string, got []string, lines int) {
			if len(got) != lines {
				t.Errorf("%s: %q", when, got)
			}
		}
		want("first start", start().problems(durable), 0)
		want("restart", start().problems(durable), 0)
		os.RemoveAll(parent)
		m := start()
		want("not mounted", m.problems(durable), 1)
		want("no durable topic", m.problems([]fsm.Policy{{MaxAge: time.Hour}}), 0)
		time.Sleep(missingSpoolShown)
		want("later", m.problems(durable), 0)
	})
}
