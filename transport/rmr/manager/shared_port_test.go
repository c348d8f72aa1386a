package manager

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func TestOnlyAppsOnOneHostShareAControlPort(t *testing.T) {
	one := fsm.App{Name: "a:1", Control: []string{"10.0.0.9:4561", "10.0.0.1:4561", "a:4561"}}
	for name, c := range map[string]struct {
		other fsm.App
		want  bool
	}{
		"same host":        {other: fsm.App{Name: "a:2", Control: one.Control}, want: true},
		"own RMR_SRC_ID":   {other: fsm.App{Name: "b:2", Control: []string{"10.0.0.9:4561", "10.0.0.1:4561", "b:4561"}}, want: true},
		"own control port": {other: fsm.App{Name: "a:2", Control: []string{"10.0.0.9:4562", "10.0.0.1:4562", "a:4562"}}},
		"same NAT":         {other: fsm.App{Name: "b:2", Control: []string{"10.0.0.9:4561", "10.0.0.2:4561", "b:4561"}}},
		"reused address":   {other: fsm.App{Name: "b:1", Control: []string{"10.0.0.9:4561", "10.0.0.1:4561", "b:4561"}}},
		"replica":          {other: fsm.App{Name: "a:1@10.0.0.9:4561", Control: one.Control}},
		"listen-only":      {other: fsm.App{Name: "a:2", Control: one.Control, Dialed: true}},
	} {
		got := sharingControlPort([]fsm.App{one, c.other})
		if got[one.Name] != c.want || got[c.other.Name] != c.want {
			t.Errorf("%s: got %v, want %v for both", name, got, c.want)
		}
	}
}

func TestSharedControlPortIsAWarning(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		start(t, m.address, func(c *rmrapp.Config) { c.Listen = "127.0.0.1:4570" })
		time.Sleep(time.Second)
		wantWarning(t, m, "")
		running := g.View().Apps[0]
		g.must(t, fsm.RegisterApp{Name: "127.0.0.1:4572", Control: running.Control, Node: running.Node})
		time.Sleep(5 * time.Second)
		wantWarning(t, m, "forget --force NAME: 127.0.0.1:4570, 127.0.0.1:4572")
	})
}
