package manager

import (
	"testing"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
)

func TestUnreachableAppIsLeftOutOfRoutesThatHaveAnotherReceiver(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|gone:1;up:1", "mse|101|-1|gone:1,up:1", "mse|102|-1|gone:1", "mse|103|-1|gone:1;dead:1")
		g.must(t, fsm.SetProbed{Dead: []string{"dead:1"}})
		a := start(t, serve(t, g).address)
		routed(t, a, 100, "gone:1;up:1")
		g.must(t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetUnreachable, Endpoints: []string{"gone:1"}}}})
		routed(t, a, 100, "up:1")
		routed(t, a, 101, "up:1")
		routed(t, a, 102, "gone:1")
		routed(t, a, 103, "gone:1;dead:1")
		g.must(t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetUnreachable}}})
		routed(t, a, 100, "gone:1;up:1")
		noFaults(t, a)
	})
}
