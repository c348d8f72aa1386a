package differential

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// outcome is what one subscription got from one server.
type outcome struct {
	events  []int // their numbers, in the order of arrival
	removed bool
}

// promises lists what a subscription may expect, besides getting its events.
type promises struct {
	inOrder, atMostOnce bool
	mayFail             bool // it may lose events, and be removed
}

// worseThan describes each way in which o is worse than the reference.
func (o outcome) worseThan(reference outcome, p promises) (faults []string) {
	if lost := countAbsent(reference.events, o.events); lost > 0 && !p.mayFail {
		faults = append(faults, fmt.Sprintf("lost %d of %d events", lost, len(reference.events)))
	}
	if p.inOrder && reference.inOrder() && !o.inOrder() {
		faults = append(faults, "reordered events")
	}
	if p.atMostOnce && o.hasRepeats() && !reference.hasRepeats() {
		faults = append(faults, "repeated events")
	}
	if o.removed && !reference.removed && !p.mayFail {
		faults = append(faults, "removed the subscriber")
	}
	return faults
}

func (o outcome) inOrder() bool { return slices.IsSorted(o.firstCopies()) }

func (o outcome) hasRepeats() bool { return len(o.firstCopies()) < len(o.events) }

func (o outcome) firstCopies() (events []int) {
	seen := map[int]bool{}
	for _, number := range o.events {
		if !seen[number] {
			events = append(events, number)
		}
		seen[number] = true
	}
	return events
}

// countAbsent counts the events that the list lacks.
func countAbsent(events, list []int) (absent int) {
	sorted := slices.Sorted(slices.Values(list))
	for _, number := range events {
		if _, found := slices.BinarySearch(sorted, number); !found {
			absent++
		}
	}
	return absent
}

func TestOutcomeIsFaultyOnlyIfWorseThanTheReference(t *testing.T) {
	good := outcome{events: []int{0, 1, 2}}
	bad := outcome{events: []int{2, 0, 0}, removed: true}
	strict := promises{inOrder: true, atMostOnce: true}
	for _, c := range []struct {
		got, reference outcome
		promises       promises
		want           string
	}{
		{good, good, strict, ""},
		{good, bad, strict, ""},
		{bad, bad, strict, ""},
		{bad, good, strict, "lost 1 of 3 events, reordered events, repeated events, removed the subscriber"},
		{bad, good, promises{}, "lost 1 of 3 events, removed the subscriber"},
		{bad, good, promises{atMostOnce: true, mayFail: true}, "repeated events"},
		{outcome{events: []int{0, 1, 0, 1, 2}}, good, promises{inOrder: true}, ""},
	} {
		if got := strings.Join(c.got.worseThan(c.reference, c.promises), ", "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
