package report

import (
	"fmt"
	"html"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
)

// Dimensions of the chart.
const (
	rowHeight, plotHeight = 17, 70
	// letterWidth is the approximate width of a letter, to decide whether a label fits.
	letterWidth = 6.5
)

// Layout holds the dimensions of the chart that depend on the screen.
type Layout struct {
	class                 string
	labelWidth, plotWidth float64
	// legendStart is the left edge of a legend. If it is 0, the legend goes below its heading.
	legendStart float64
	// ticks is the largest number of intervals on the time axis.
	ticks int
}

// The page contains the chart in both layouts, and shows the one that fits.
var (
	Desktop = Layout{class: "desktop", labelWidth: 100, plotWidth: 950, legendStart: 416, ticks: 14}
	Phone   = Layout{class: "phone", labelWidth: 70, plotWidth: 270, ticks: 6}
)

// Colors of the chart. They suit a light and a dark page.
const (
	ink, black               = "currentColor", "#1f2328"
	grey, pale               = "#8c959f", "#8c959f66"
	blue, lightBlue          = "#0969da", "#b6d7f7"
	green, red, amber, cream = "#2da44e", "#b3261e", "#e8a33d", "#f7e2b5"
)

var stateColors = map[string]string{leading: blue, following: lightBlue, leaderless: cream, unresponsive: red}

// chart draws panels from top to bottom, on one time axis.
type chart struct {
	strings.Builder
	Layout
	seconds []Second
	// y is the top edge of the next row.
	y float64
}

// SVG draws the faults, the state of each node, availability, latency and throughput over time.
func (t Timeline) SVG(layout Layout, faults []check.Fault, overloads []check.Span) string {
	c := &chart{Layout: layout, seconds: t.Seconds}
	c.faults(faults, overloads)
	c.nodes(t.Nodes)
	if slices.ContainsFunc(t.Seconds, func(s Second) bool { return s.Acknowledged+s.Failed+s.Unknown > 0 }) {
		c.changes()
		c.latency()
	}
	if slices.ContainsFunc(t.Seconds, func(s Second) bool { return s.Delivered > 0 }) {
		c.heading("Deliveries per second, events workload")
		c.bars(series{blue, func(s Second) int { return s.Delivered }})
	}
	body, bottom := c.String(), c.y
	c.Reset()
	c.axis()
	return fmt.Sprintf(`<svg class="%s" viewBox="0 0 %.0f %.0f" xmlns="http://www.w3.org/2000/svg" font-size="11" role="img" `+
		`fill="currentColor" aria-label="Timeline of the run">%s%s</svg>`,
		c.class, c.labelWidth+c.plotWidth+20, bottom+22, c.String(), body)
}

// x returns the horizontal position of a time in nanoseconds.
func (c *chart) x(ns int64) float64 {
	return c.labelWidth + c.plotWidth*min(1, time.Duration(ns).Seconds()/float64(max(1, len(c.seconds))))
}

func secondSpan(i int) check.Span {
	return check.Span{Start: int64(i) * int64(time.Second), End: int64(i+1) * int64(time.Second)}
}

func (c *chart) text(x, y float64, anchor, color, text string) {
	fmt.Fprintf(c, `<text x="%.1f" y="%.1f" text-anchor="%s" fill="%s">%s</text>`,
		x, y, anchor, color, html.EscapeString(text))
}

func (c *chart) rect(x, y, width, height float64, color, tooltip string) {
	fmt.Fprintf(c, `<rect x="%.1f" y="%.1f" width="%.2f" height="%.1f" fill="%s">`, x, y, width, height, color)
	if tooltip != "" {
		fmt.Fprintf(c, "<title>%s</title>", html.EscapeString(tooltip))
	}
	c.WriteString("</rect>")
}

func (c *chart) line(x1, y1, x2, y2 float64) {
	fmt.Fprintf(c, `<path d="M%.1f %.1fL%.1f %.1f" stroke="%s" stroke-width=".6"/>`, x1, y1, x2, y2, pale)
}

// heading starts a panel. The legend alternates colors and their meanings.
func (c *chart) heading(title string, legend ...string) {
	c.y += rowHeight + 14
	fmt.Fprintf(c, `<text x="0" y="%.1f" font-weight="bold" font-size="12">%s</text>`, c.y-6, html.EscapeString(title))
	x := c.legendStart
	for entry := range slices.Chunk(legend, 2) {
		width := 14 + letterWidth*float64(len(entry[1]))
		if x == 0 || x+width > c.labelWidth+c.plotWidth {
			x = c.legendStart
			c.y += rowHeight
		}
		c.rect(x, c.y-15, 10, 10, entry[0], "")
		c.text(x+14, c.y-6, "start", ink, entry[1])
		x += width + 16
	}
}

// endRow labels the current row and moves to the next.
func (c *chart) endRow(label string) {
	letters := []rune(label)
	room := int(c.labelWidth / 7)
	if len(letters) > room {
		label = "…" + string(letters[len(letters)-room+1:])
	}
	c.text(c.labelWidth-8, c.y+rowHeight-5, "end", ink, label)
	c.y += rowHeight
}

// period draws a bar in the current row, with its label inside if that fits.
func (c *chart) period(s check.Span, color, label, tooltip string) {
	width := max(1.5, c.x(s.End)-c.x(s.Start))
	c.rect(c.x(s.Start), c.y+1, width, rowHeight-2, color, fmt.Sprintf("%s, %.1f to %.1f s",
		tooltip, time.Duration(s.Start).Seconds(), time.Duration(s.End).Seconds()))
	if label != "" && width > letterWidth*float64(len(label)) {
		c.text(c.x(s.Start)+2, c.y+rowHeight-5, "start", black, label)
	}
}

func (c *chart) faults(faults []check.Fault, overloads []check.Span) {
	rows := map[string][]check.Fault{}
	for _, f := range faults {
		if f.Skipped == "" && f.Symptom != check.Absent {
			rows[f.Kind] = append(rows[f.Kind], f)
		}
	}
	legend := []string{amber, "injected"}
	if slices.ContainsFunc(faults, func(f check.Fault) bool { return f.Derived }) {
		legend = append(legend, cream, "node still down")
	}
	if len(overloads) > 0 {
		legend = append(legend, grey, "test machine overloaded")
	}
	c.heading("Faults", legend...)
	for _, kind := range slices.Sorted(maps.Keys(rows)) {
		for left := rows[kind]; len(left) > 0; {
			left = c.faultRow(left)
			c.endRow(kind)
		}
	}
	if len(overloads) > 0 {
		for _, s := range overloads {
			c.period(s, grey, "", "test machine overloaded")
		}
		c.endRow("machine")
	}
}

// faultRow draws faults of one kind, sorted by their start, and returns those that would overlap an earlier one.
func (c *chart) faultRow(faults []check.Fault) (left []check.Fault) {
	end := int64(0)
	for _, f := range faults {
		if f.Start < end {
			left = append(left, f)
			continue
		}
		end = f.End
		color, nodes := amber, strings.Join(f.Nodes, " ")
		if f.Derived {
			color = cream
		}
		c.period(check.Span{Start: f.Start, End: f.End}, color, nodes, f.Kind+" "+nodes)
	}
	return left
}

func (c *chart) nodes(nodes map[string][]NodeState) {
	c.heading("Nodes", blue, leading, lightBlue, following, cream, leaderless, red, unresponsive)
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		for _, s := range nodes[name] {
			c.period(s.Span, stateColors[s.State], "", name+": "+s.State)
		}
		c.endRow(name)
	}
}

// changes draws the seconds in which changes were possible, above the changes per second.
func (c *chart) changes() {
	c.heading("Availability and changes per second", green, "acknowledged", red, "failed", amber, "unknown outcome")
	active := func(s Second) bool { return s.Acknowledged+s.Failed+s.Unknown > 0 }
	first, last := slices.IndexFunc(c.seconds, active), len(c.seconds)-1
	for !active(c.seconds[last]) {
		last--
	}
	for i := first; i <= last; {
		available, s := c.seconds[i].Acknowledged > 0, secondSpan(i)
		for ; i <= last && available == (c.seconds[i].Acknowledged > 0); i++ {
			s.End = secondSpan(i).End
		}
		if available {
			c.period(s, green, "", "changes were acknowledged")
		} else {
			c.period(s, red, "", "no change was acknowledged")
		}
	}
	c.endRow("available")
	c.bars(series{green, func(s Second) int { return s.Acknowledged }},
		series{red, func(s Second) int { return s.Failed }}, series{amber, func(s Second) int { return s.Unknown }})
}

type series struct {
	color string
	value func(Second) int
}

// bars draws one stacked bar for each second.
func (c *chart) bars(stack ...series) {
	peak := 1
	for _, s := range c.seconds {
		sum := 0
		for _, part := range stack {
			sum += part.value(s)
		}
		peak = max(peak, sum)
	}
	c.y += 8
	c.scale(c.y, number(peak))
	c.y += plotHeight
	c.scale(c.y, "0")
	for i, s := range c.seconds {
		top := c.y
		for _, part := range stack {
			if height := plotHeight * float64(part.value(s)) / float64(peak); height > 0 {
				top -= height
				c.rect(c.x(secondSpan(i).Start), top, .85*c.plotWidth/float64(len(c.seconds)), height, part.color, "")
			}
		}
	}
}

func (c *chart) scale(y float64, label string) {
	c.line(c.labelWidth, y, c.labelWidth+c.plotWidth, y)
	c.text(c.labelWidth-8, y+4, "end", grey, label)
}

// latency draws p50 and p99 for each second, on a logarithmic scale from 1 ms to 10 s.
func (c *chart) latency() {
	c.heading("Latency of acknowledged changes", blue, "p50", amber, "p99")
	c.y += 6 + plotHeight
	y := func(d time.Duration) float64 {
		return c.y - plotHeight*min(1, max(0, math.Log10(1000*d.Seconds())/4))
	}
	for d := time.Millisecond; d <= 10*time.Second; d *= 10 {
		c.scale(y(d), strings.Replace(duration(d), ".0", "", 1))
	}
	var p50, p99 strings.Builder
	command := "M"
	for i, s := range c.seconds {
		if s.Acknowledged == 0 {
			command = "M"
			continue
		}
		from, to := c.x(secondSpan(i).Start), c.x(secondSpan(i).End)
		fmt.Fprintf(&p50, "%s%.1f %.1fH%.1f", command, from, y(s.P50), to)
		fmt.Fprintf(&p99, "%s%.1f %.1fH%.1f", command, from, y(s.P99), to)
		command = "L"
	}
	const path = `<path d="%s" fill="none" stroke="%s" stroke-width="1.5"/>`
	fmt.Fprintf(c, path+path, p99.String(), amber, p50.String(), blue)
}

// axis draws the vertical grid, and the times below the last panel.
func (c *chart) axis() {
	step := 1
	for _, next := range []int{2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600} {
		if len(c.seconds) > c.ticks*step {
			step = next
		}
	}
	for i := 0; i <= len(c.seconds); i += step {
		x := c.x(secondSpan(i).Start)
		c.line(x, rowHeight+14, x, c.y+4)
		c.text(x, c.y+16, "middle", ink, fmt.Sprintf("%d s", i))
	}
}
