package nbi_test

import (
	"testing"

	"floe/fsm"
	"floe/routing/derive"
	"floe/transport/nbi"
)

const (
	bothSubscribers = "1>a 1>b E2T>e g>e xApp>a"
	onlySubscriberB = "1>b E2T>e g>e"
)

func TestListedReceiverKeepsItsRoutesWhileItIsUnreachable(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.subscribe(1, "b")
		p.setDown("a", true)
		p.after(settleTime, bothSubscribers)
		p.restartFloe()
		p.after(settleTime, bothSubscribers)
	})
}

func TestWithdrawnReceiverReturnsWithAnImportOrItsRegistration(t *testing.T) {
	inRunningRIC(t, func(p *platform) {
		p.subscribe(1, "b")
		p.g.must(p.t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetUnreachable, Endpoints: []string{"a:1"}}}})
		p.after(0, onlySubscriberB)
		p.wantProblems() // the route manager reports it

		facts := p.g.View().Routes.Facts
		found, err := nbi.Read(facts, []string{`{"RouteTable":["newrt|start","newrt|end"]}`})
		if err != nil {
			p.t.Fatal(err)
		}
		if imported, _, err := facts.ApplyAll(found.Changes); err != nil || len(imported.Unreachable()) > 0 {
			p.t.Errorf("unreachable after an import: %v, %v", imported.Unreachable(), err)
		}

		p.register("a")
		p.after(0, bothSubscribers)
		p.wantProblems()
	})
}
