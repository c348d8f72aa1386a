package manager

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

// muteApp returns a dialed app that has applied its table but never acknowledges.
func muteApp(t *testing.T, change func(*Config)) (*fakeNode, *testManager, *rmrapp.App) {
	g := newFakeNode(t)
	m := serve(t, g, change)
	g.load(t, "mse|100|-1|a:1", "mme_ar|o:1|m1 m2")
	a := start(t, "")
	a.SetAnswer(rmrapp.Silent)
	g.must(t, fsm.RegisterApp{Name: a.ID(), Node: "n1", Control: []string{a.ControlAddress(), "127.0.0.1:1"}})
	routed(t, a, 100, "a:1")
	return g, m, a
}

// A change waits only until the app has had time to read the previous table, not for its acknowledgement.
func TestMuteAppHasChangesSoon(t *testing.T) { memnet.Test(t, testMuteAppHasChangesSoon) }

func testMuteAppHasChangesSoon(t *testing.T) {
	began := time.Now()
	g, _, a := muteApp(t, func(c *Config) { c.AckTimeout = time.Hour })
	g.load(t, "updatert|start", "mse|100|-1|a:2", "mme_del|m1")
	wait(t, a, "has a second table", func(a *rmrapp.App) bool { return len(a.History()) > 1 })
	if took := time.Since(began); took < time.Second || took > 1100*time.Millisecond || kindOf(a) != routing.FullTable || routeOf(a, 100) != "a:2" || len(a.MEIDs()) != 1 {
		t.Errorf("after %v: %v, MEIDs %v", took, a.History(), a.MEIDs())
	}
	noFaults(t, a)
}

func TestMuteAppIsNotForgotten(t *testing.T) { memnet.Test(t, testMuteAppIsNotForgotten) }

func testMuteAppIsNotForgotten(t *testing.T) {
	const expire = 2 * time.Second
	g, m, a := muteApp(t, func(c *Config) { c.AckTimeout, c.Expire = 500*time.Millisecond, expire })
	for i, began := 1, time.Now(); time.Since(began) < expire+expire/4; i++ {
		to := fmt.Sprintf("b:%d", i)
		g.load(t, "updatert|start", "mse|100|-1|"+to)
		routed(t, a, 100, to)
	}
	if st := m.Apps(); len(st) != 1 || !st[0].Connected || !strings.Contains(st[0].Error, "restart") {
		t.Errorf("%+v", st)
	}
	if events := a.History(); events[0].Conn != events[len(events)-1].Conn {
		t.Errorf("it was dialled again: %v", events)
	}
	noFaults(t, a)
}
