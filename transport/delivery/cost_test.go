package delivery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestStrictCostCountsWhatIsNoIntegerAsZero(t *testing.T) {
	for strict, want := range map[bool][]string{false: {"1"}, true: {"1", "2.0", "5x", "4294967301"}} {
		g, o := newGroup(), newOpener()
		g.create("a", "b")
		g.link("a", "b", 1)
		g.subscribe("b", "s")
		h := start(t, Config{Cluster: g, Opener: o, StrictCost: strict})
		for _, cost := range []string{"1", "2", "2.0", "5x", "4294967301"} {
			h.Topic("a").Publish(event(cost, map[string]string{"cost": cost}), nil)
		}
		if got := o.got("b/s"); !slices.Equal(got, want) {
			t.Errorf("strict %v: the link carried %v, want %v", strict, got, want)
		}
		ev, err := h.NewEvent(event("x", map[string]string{"cost": "5x"}).Tail)
		if err != nil || (ev.Cost == 0) != strict {
			t.Errorf("strict %v: got %+v, %v", strict, ev, err)
		}
	}
}

func TestStatusNamesACostThatIsNoIntegerIfALinkFiltersByCost(t *testing.T) {
	for _, c := range []struct {
		text     string
		linkCost int32
		strict   bool
		want     string
	}{
		{text: "2.5", linkCost: 2, want: `topic "a" got an event whose cost "2.5" is no 32-bit integer, so its links counted it as 2;`},
		{text: "1e3", linkCost: 2, want: "counted it as 1;"},
		{text: "3000000000", linkCost: 2, want: "counted it as -1294967296;"},
		{text: "9.0", linkCost: 2, strict: true, want: "counted it as 0;"},
		{text: "x", linkCost: 2, want: "counted it as 0;"},
		{text: "\x1b" + strings.Repeat("y", 1000), linkCost: 2, want: `"\x1b` + strings.Repeat("y", 39) + `" is`},
		{text: "2.5", linkCost: 0},
		{text: "7", linkCost: 2},
		{text: " +07", linkCost: 2},
		{text: "-2147483648", linkCost: 2},
	} {
		virtual.Test(t, func(t *testing.T) {
			g := newGroup()
			g.create("a", "b")
			g.link("a", "b", c.linkCost)
			h := start(t, Config{Cluster: g, Opener: newOpener(), StrictCost: c.strict})

			h.Topic("a").Publish(event("e", map[string]string{"cost": c.text}), nil)
			got := strings.Join(h.Warnings(), "\n")
			if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || len(h.Problems()) > 0 {
				t.Errorf("%+v: warnings = %q, problems = %q", c, got, h.Problems())
			}

			time.Sleep(lossShown)
			if got := h.Warnings(); len(got) > 0 {
				t.Errorf("%+v: later warnings = %q", c, got)
			}
		})
	}
}
