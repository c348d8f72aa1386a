package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// Timeline holds the data for the report's chart of activity over time.
type Timeline struct {
	// Seconds holds the counts for each second of the run.
	Seconds []Second `json:"seconds"`
	// Leaders holds the time at which each new leader was first seen, in nanoseconds.
	Leaders []int64 `json:"leaders,omitempty"`
}

// Second counts the changes and deliveries that completed in one second. A change with an unknown outcome counts when
// its client gave up. Changes refused because of the current state are excluded.
type Second struct {
	Acknowledged int `json:"acknowledged"`
	Failed       int `json:"failed"`
	Unknown      int `json:"unknown"`
	Delivered    int `json:"delivered"`
}

// MakeTimeline builds a timeline from a history's operations and notes, and the number of deliveries in each second.
func MakeTimeline(ops []history.Op, events []history.Event, delivered []int) Timeline {
	t := Timeline{}
	changes, _ := check.Outcomes(ops)
	for _, o := range changes {
		s := t.second(o.At)
		switch o.Outcome {
		case history.OK:
			s.Acknowledged++
		case history.Fail:
			s.Failed++
		default:
			s.Unknown++
		}
	}
	for i, count := range delivered {
		t.second(int64(i) * int64(time.Second)).Delivered = count
	}
	for _, e := range events {
		if e.Type == history.Note && e.Func == "leader" {
			t.Leaders = append(t.Leaders, e.Time)
		}
	}
	return t
}

// second returns the counters for the second that contains ns, and grows the timeline if needed.
func (t *Timeline) second(ns int64) *Second {
	i := int(ns / int64(time.Second))
	for len(t.Seconds) <= i {
		t.Seconds = append(t.Seconds, Second{})
	}
	return &t.Seconds[i]
}

// Dimensions of the chart.
const (
	left, width         = 90, 900
	rowHeight           = 14
	chartHeight, margin = 90, 24
)

// SVG draws one row for each kind of fault, above bar charts of the changes and deliveries per second.
func (t Timeline) SVG(faults []check.Fault) string {
	length := max(1, len(t.Seconds))
	x := func(ns int64) float64 {
		return left + width*min(1, float64(ns)/float64(int64(length)*int64(time.Second)))
	}
	rows := map[string][]check.Fault{}
	for _, f := range faults {
		rows[f.Kind] = append(rows[f.Kind], f)
	}
	var b strings.Builder
	y := margin
	for _, kind := range slices.Sorted(maps.Keys(rows)) {
		fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="end">%s</text>`, left-8, y+rowHeight-4, kind)
		for _, f := range rows[kind] {
			fmt.Fprintf(&b, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="#d99a2b"><title>%s %s</title></rect>`,
				x(f.Start), y+1, max(1.5, x(f.End)-x(f.Start)), rowHeight-3, kind, strings.Join(f.Nodes, ", "))
			fmt.Fprintf(&b, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="#d99a2b" opacity=".12"/>`,
				x(f.Start), y+rowHeight, max(1.5, x(f.End)-x(f.Start)), (len(rows)*rowHeight+margin+2*chartHeight+20)-y-rowHeight)
		}
		y += rowHeight
	}
	done := func(s Second) int { return s.Acknowledged }
	ended := func(s Second) int { return s.Acknowledged + s.Failed + s.Unknown }
	delivered := func(s Second) int { return s.Delivered }
	t.bars(&b, "changes", "#b3261e", y, t.peak(ended), ended, x)
	t.bars(&b, "", "#2f9e58", y, t.peak(ended), done, x)
	y += chartHeight
	t.bars(&b, "deliveries", "#4a7fc1", y, t.peak(delivered), delivered, x)
	y += chartHeight
	for _, ns := range t.Leaders {
		fmt.Fprintf(&b, `<line x1="%.1f" x2="%.1f" y1="%d" y2="%d" stroke="#555" stroke-dasharray="2,2"><title>a leader was elected</title></line>`,
			x(ns), x(ns), margin-6, y)
	}
	step := max(1, (length+11)/12)
	for i := 0; i <= length; i += step {
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" text-anchor="middle" fill="#777">%d s</text>`,
			x(int64(i)*int64(time.Second)), y+16, i)
	}
	legend := "orange: faults; green: changes acknowledged; red: failed or of unknown outcome; blue: events delivered; dashed: elections"
	return fmt.Sprintf(`<svg viewBox="0 0 %d %d" xmlns="http://www.w3.org/2000/svg" font-family="sans-serif" font-size="10" role="img"><text x="%d" y="12" fill="#555">%s</text>%s</svg>`,
		left+width+20, y+24, left, legend, b.String())
}

// peak returns the highest value of any second, and at least 1.
func (t Timeline) peak(value func(Second) int) int {
	peak := 1
	for _, s := range t.Seconds {
		peak = max(peak, value(s))
	}
	return peak
}

// bars draws a bar chart with one bar per second, whose top edge is at y.
func (t Timeline) bars(b *strings.Builder, name, color string, y, peak int, value func(Second) int, x func(int64) float64) {
	base := y + chartHeight
	if name != "" {
		fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="end">%s</text><text x="%d" y="%d" text-anchor="end" fill="#777">%d/s</text>`,
			left-8, base, name, left-8, y+24, peak)
	}
	for i, s := range t.Seconds {
		h := float64(value(s)) / float64(peak) * (chartHeight - 14)
		fmt.Fprintf(b, `<rect x="%.1f" y="%.1f" width="%.2f" height="%.1f" fill="%s"/>`,
			x(int64(i)*int64(time.Second)), float64(base)-h, float64(width)/float64(len(t.Seconds))*.85, h, color)
	}
}
