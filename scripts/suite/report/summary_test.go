package report

import (
	"slices"
	"testing"

	"floe/scripts/suite/check"
)

func TestLastLineCountsEventsUnlessTheRunHasChanges(t *testing.T) {
	for changes, want := range map[bool]string{
		false: "120 operations, 100 acknowledged, 2 lost",
		true:  "0 operations, 0 acknowledged, 0 lost",
	} {
		p := Page{HasChanges: changes}
		p.CountEvents(100, true)
		p.CountEvents(20, false)
		p.AddEventVerdicts(check.Verdict{Losses: []check.Loss{{Lost: 3, Limit: new(5)}, {Lost: 7, Limit: new(5)}, {Lost: 9}}})
		if got := p.LastLine(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPartIsTestedOnlyWithEvidence(t *testing.T) {
	p := Page{
		Outcomes: []Outcome{{Func: "own", OK: 1}, {Func: "load", Fail: 1}},
		Verdicts: []check.Verdict{{Check: check.EventsLinkCost, Result: check.Broken}, {Check: check.NATSOnce, Result: check.NotTested}},
	}
	for symptom, want := range map[check.Symptom][]Fact{
		check.Seen:   {{Label: "Tested", Text: "links, MEIDs, members"}, {Label: "Not tested", Text: "topics, routes, events"}},
		check.Absent: {{Label: "Tested", Text: "links, MEIDs"}, {Label: "Not tested", Text: "topics, routes, members, events"}},
	} {
		p.Faults = []check.Fault{{Kind: "churn", Sighting: check.Sighting{Symptom: symptom}}}
		if got := p.partFacts(); !slices.Equal(got, want) {
			t.Errorf("churn is %s: got %v, want %v", symptom, got, want)
		}
	}
}

func TestSummaryTellsPlannedStepsFromFaults(t *testing.T) {
	inFaults := check.Loss{Lost: 5, Limit: new(9), Total: 100}
	inSteps := check.Loss{Lost: 2, Limit: new(0), Total: 100, Planned: true}
	missed := check.Loss{Lost: 30, Total: 100, Missed: true}

	for want, losses := range map[string][]check.Loss{
		"5 of 100 deliveries lost to faults, within the documented bounds":                                {inFaults},
		"7 of 100 deliveries lost, 2 of them in planned steps; 2 are beyond the documented bounds":        {inFaults, inSteps},
		"0 of 100 deliveries lost; NATS subscribers missed 30 while a planned step had disconnected them": {missed},
	} {
		p := Page{Losses: losses}
		if got := p.eventsFact().Text; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
