package report

import (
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
