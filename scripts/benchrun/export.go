package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"math"
	"os"
	"path/filepath"
	"strings"
)

// exported is the JSON form of a report. Missing values are omitted, because JSON has no NaN.
type exported struct {
	Machine machine       `json:"machine"`
	Sides   [2]string     `json:"sides"`
	Rounds  int           `json:"rounds"`
	Rows    []exportedRow `json:"rows"`
}

type exportedRow struct {
	Name    string             `json:"name"`
	Table   string             `json:"table"`
	Error   string             `json:"error,omitempty"`
	Samples [2][]sample        `json:"samples"` // one list for each side, with one sample per round
	Medians [2]sample          `json:"medians"`
	Ratios  map[metric]float64 `json:"ratios"` // first side divided by second side
	Targets []exportedTarget   `json:"targets"`
}

type exportedTarget struct {
	Text    string `json:"text"`
	Reached bool   `json:"reached"`
}

func (r *report) export() exported {
	out := exported{Machine: r.machine, Sides: r.names, Rounds: r.rounds, Rows: []exportedRow{}}
	for _, got := range r.results {
		out.Rows = append(out.Rows, exportRow(got))
	}
	return out
}

func exportRow(got result) exportedRow {
	out := exportedRow{Name: got.name, Table: got.table.title, Samples: got.samples, Targets: []exportedTarget{}}
	out.Medians, out.Ratios = [2]sample{{}, {}}, map[metric]float64{}
	if got.err != nil {
		out.Error = got.err.Error()
	}
	for _, m := range got.table.metrics {
		setNumber(out.Medians[0], m, got.floe(m))
		setNumber(out.Medians[1], m, got.peer(m))
		setNumber(out.Ratios, m, got.ratio(m))
	}
	for _, t := range got.targets {
		out.Targets = append(out.Targets, exportedTarget{t.String(), t.reached(got)})
	}
	return out
}

func setNumber(to map[metric]float64, m metric, v float64) {
	if !math.IsNaN(v) && !math.IsInf(v, 0) {
		to[m] = v
	}
}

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
		add(`<text x="%d" y="%d" text-anchor="end">%s</text>`,
			left-8, top+i*step+17, html.EscapeString(strings.TrimSuffix(got.name, " 256 B")))
		for side, of := range []func(metric) float64{got.floe, got.peer} {
			y, length, label := top+i*step+side*13, width*of(delivered)/most, format(of(delivered))
			if of(loss) > 0 {
				label += " (" + format(of(loss)) + " % lost)"
			}
			add(`<rect x="%d" y="%d" width="%.0f" height="12" fill=%q/><text x="%.0f" y="%d">%s</text>`,
				left, y, length, colours[side], left+length+4, y+11, label)
		}
	}
	add("</svg>")
	return svg.String()
}

// save writes the Markdown tables, the JSON and, for Ice, the chart to dir. It does nothing if dir is empty.
func (r *report) save(dir string) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	data, err := json.MarshalIndent(r.export(), "", "  ")
	if err != nil {
		return err
	}
	if r.suite == iceSuite {
		err = os.WriteFile(filepath.Join(dir, "bench-ice.svg"), []byte(r.chart()), 0o666)
	}
	return errors.Join(
		err,
		os.WriteFile(filepath.Join(dir, "bench-"+r.suite+".json"), append(data, '\n'), 0o666),
		os.WriteFile(filepath.Join(dir, "bench-"+r.suite+".md"), []byte(r.text.String()), 0o666),
	)
}
