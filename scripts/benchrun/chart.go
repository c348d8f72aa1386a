package main

import (
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
)

// chart is a bar chart of one metric, with a pair of bars for each row whose name matches.
type chart struct {
	file, title string
	metric      metric
	rows        *regexp.Regexp
}

// charts holds one chart for each peer, by suite.
var charts = map[string]chart{
	iceSuite: {"benchmarks-icestorm.svg", "Ice events delivered per second", delivered,
		regexp.MustCompile(`^1 publisher.*(256 B|4 KiB)$`)},
	natsSuite: {"benchmarks-nats-server.svg", "NATS messages delivered per second", delivered,
		regexp.MustCompile(`^(1 publisher, (1 subscriber|8 subscribers)|2 nodes.*), (256 B|4 KiB)$|^16 subjects`)},
	"changes": {"benchmarks-etcd.svg", "Changes per second on three nodes", changesRate, regexp.MustCompile(``)},
}

// chartStyle gives the chart a background of its own, because a Git host's theme may differ from the browser's.
const chartStyle = `<style>
text { font: 13px sans-serif; fill: #1f2328 } .title { font-size: 16px; font-weight: bold }
.note { font-size: 12px; fill: #59636e }
.card { fill: #fff } .side0 { fill: #2f81f7 } .side1 { fill: #d9a35b } line { stroke: #1f2328 }
@media (prefers-color-scheme: dark) {
text { fill: #e6edf3 } .note { fill: #9198a1 } .card { fill: #0d1117 } .side1 { fill: #a8742e } line { stroke: #e6edf3 }
}
</style>`

// draw returns the chart as SVG. Rates differ a hundredfold between rows, so each pair of bars has its own scale.
func (c chart) draw(s section) string {
	const width, left, longest, top, step, bar = 820, 330, 270, 68, 38, 14
	rows := slices.DeleteFunc(s.compared(), func(r result) bool {
		return !c.rows.MatchString(r.name) || len(r.ratios(c.metric)) == 0
	})
	var svg strings.Builder
	add := func(format string, args ...any) { fmt.Fprintf(&svg, format+"\n", args...) }
	text := func(x float64, y int, attributes, content string) {
		add(`<text x="%.0f" y="%d"%s>%s</text>`, x, y, attributes, html.EscapeString(content))
	}
	add(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d">`, width,
		top+step*len(rows)+4)
	add("%s", chartStyle)
	add(`<rect class="card" width="100%%" height="100%%" rx="6"/>`)
	text(16, 28, ` class="title"`, c.title)
	text(16, 48, ` class="note"`, "Longer is better. Bars are medians, lines are ranges, and each pair has its own scale.")
	text(width-16, 56, ` class="note" text-anchor="end"`, "ratio")
	for side, name := range s.Sides {
		x := 610 + 70*side
		add(`<rect class="side%d" x="%d" y="16" width="%d" height="%[3]d"/>`, side, x, bar)
		text(float64(x+bar+6), 28, "", name)
	}
	for i, r := range rows {
		y := top + i*step
		scale := longest / slices.Max(slices.Concat(r.values(0, c.metric), r.values(1, c.metric)))
		text(left-10, y+bar+5, ` text-anchor="end"`, r.name)
		text(width-16, y+bar+5, ` text-anchor="end"`, strings.Trim(firstWord(r.ratioText(c.metric)), "*"))
		for side := range s.Sides {
			v, y := r.values(side, c.metric), y+side*(bar+1)
			label, end := format(median(v)), left+scale*slices.Max(v)
			if lost := slices.Max(append(r.values(side, loss), 0)); lost > 0 {
				label += ", up to " + format(lost) + " % lost"
			}
			add(`<rect class="side%d" x="%d" y="%d" width="%.0f" height="%d"/>`, side, left, y, scale*median(v), bar)
			add(`<line x1="%.0f" x2="%.0f" y1="%d" y2="%[3]d"/>`, left+scale*slices.Min(v), end, y+bar/2)
			text(end+6, y+bar-3, ` class="note"`, label)
		}
	}
	add("</svg>")
	return svg.String()
}
