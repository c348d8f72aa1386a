package main

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// chart returns an SVG bar chart of both sides' delivery rates in the 256-byte rows.
func (r *report) chart() string {
	const left, width, top, step = 170, 420, 44, 34
	var rows []result
	most := 1.0
	for _, got := range r.results {
		if both := max(got.floe(delivered), got.peer(delivered)); strings.HasSuffix(got.name, " 256 B") && !math.IsNaN(both) {
			rows, most = append(rows, got), max(most, both)
		}
	}
	var svg strings.Builder
	add := func(format string, args ...any) { fmt.Fprintf(&svg, format+"\n", args...) }
	colours := [2]string{"#1565c0", "#b26a00"}
	add(`<svg xmlns="http://www.w3.org/2000/svg" width="760" height="%d" font-family="sans-serif" font-size="12">`, top+step*len(rows))
	add(`<rect width="100%%" height="100%%" fill="white"/>`)
	add(`<text x="%d" y="24" font-size="14">Events of 256 B delivered per second: <tspan fill=%q>%s</tspan>, <tspan fill=%q>%s</tspan></text>`,
		left, colours[0], r.names[0], colours[1], r.names[1])
	for i, got := range rows {
		add(`<text x="%d" y="%d" text-anchor="end">%s</text>`, left-8, top+i*step+17, html.EscapeString(strings.TrimSuffix(got.name, " 256 B")))
		for side, of := range []func(metric) float64{got.floe, got.peer} {
			y, length, label := top+i*step+side*13, width*of(delivered)/most, format(of(delivered))
			if of(loss) > 0 {
				label += " (" + format(of(loss)) + " % lost)"
			}
			add(`<rect x="%d" y="%d" width="%.0f" height="12" fill=%q/><text x="%.0f" y="%d">%s</text>`, left, y, length, colours[side], left+length+4, y+11, label)
		}
	}
	add("</svg>")
	return svg.String()
}
