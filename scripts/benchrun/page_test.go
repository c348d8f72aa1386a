package main

import (
	"encoding/xml"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// rounds returns a result with one metric, and the values of each side by round.
func rounds(m metric, floe, peer []float64) result {
	r := result{row: row{name: "r", table: &table{metrics: []metric{m}}}}
	for side, values := range [][]float64{floe, peer} {
		for _, v := range values {
			r.samples[side] = append(r.samples[side], sample{m: v})
		}
	}
	return r
}

func TestRatioIsPairedAndDiffersOnlyIfItsRangeExcludesOne(t *testing.T) {
	for _, tt := range []struct {
		metric     metric
		floe, peer []float64
		want       string
	}{
		{delivered, []float64{2, 30, 40}, []float64{1, 20, 10}, "**2.00** (1.50–4.00)"}, // the medians give 3
		{cpuEvent, []float64{2, 30, 40}, []float64{1, 20, 10}, "**2.00** (1.50–4.00)"},
		{delivered, []float64{5, 6, 9}, []float64{10, 10, 10}, "**0.60** (0.50–0.90)"},
		{delivered, []float64{5, 6, 11}, []float64{10, 10, 10}, "level (0.50–1.10)"},
		{p99, []float64{10, 20}, []float64{10, 10}, "level (1.00–2.00)"},
		{delivered, []float64{5}, []float64{10}, "0.50"},
		{idleCPU, []float64{7, 8}, []float64{0, 1}, ""},
		{delivered, []float64{5, 6}, nil, ""},
	} {
		r := rounds(tt.metric, tt.floe, tt.peer)
		if got := r.ratioText(tt.metric); got != tt.want {
			t.Errorf("%s of %v to %v: %q, want %q", tt.metric, tt.floe, tt.peer, got, tt.want)
		}
	}
}

func TestChartNotesLossInAnyRound(t *testing.T) {
	r := rounds(delivered, []float64{2, 2, 2}, []float64{1, 1, 1})
	r.samples[1][2][loss] = 70
	got := chart{metric: delivered, rows: regexp.MustCompile(``)}.draw(section{results: &results{}, rows: []result{r}})
	if !strings.Contains(got, ">1, up to 70 % lost<") || strings.Count(got, "lost") != 1 {
		t.Errorf("want a loss beside the peer's bar only:\n%s", got)
	}
}

// publication saves three rounds of every row, in which each value of floe is about half the peer's. It returns the
// directory, and a manual with copies of the real pages.
func publication(t *testing.T) (dir, manual string) {
	dir = t.TempDir()
	for _, name := range publicationOrder {
		saved := &results{origin: origin{Commit: "abc1234"}, Sides: [2]string{"floe", "peer"}}
		for _, r := range defaultRows(t, name) {
			got := result{row: r}
			for _, v := range []float64{900, 1000, 1200} {
				a, b := sample{}, sample{}
				for _, m := range r.table.metrics {
					a[m], b[m] = v, 2000
				}
				got.samples = [2][]sample{append(got.samples[0], a), append(got.samples[1], b)}
			}
			saved.put(got, 0)
		}
		if err := saved.save(resultsPath(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	manual = t.TempDir()
	if err := os.CopyFS(manual, os.DirFS("../../docs")); err != nil {
		t.Fatal(err)
	}
	return dir, manual
}

func readPages(manual string) string {
	return readText(filepath.Join(manual, summaryPage)) + readText(filepath.Join(manual, tablesPage))
}

func TestRenderFillsThePageAndDrawsTheCharts(t *testing.T) {
	dir, manual := publication(t)
	prose, _, _ := strings.Cut(readPages(manual), "<!-- begin")
	if err := render(dir, manual); err != nil {
		t.Fatal(err)
	}
	text := readPages(manual)
	for _, want := range []string{
		prose, "Commit abc1234,",
		"| create one topic at a time | 1,000 : 2,000 (0.45–0.60) |\n",
	} {
		if strings.Count(text, want) != 1 {
			t.Errorf("the page does not have this once:\n%s", want)
		}
	}
	if got := strings.Count(text, "Measured at commit abc1234"); got != len(standalone) {
		t.Errorf("%d standalone suites were rendered", got)
	}
	for line := range strings.Lines(text) {
		if strings.Count(line, "|") > maxColumns+2 {
			t.Errorf("too many columns: %s", line)
		}
	}
	if err := render(dir, manual); err != nil || readPages(manual) != text {
		t.Errorf("a second rendering changed the page; err = %v", err)
	}
	for _, c := range charts {
		var svg struct {
			Rects []struct {
				Width string `xml:"width,attr"`
			} `xml:"rect"`
		}
		err := xml.Unmarshal([]byte(readText(filepath.Join(manual, filepath.Dir(summaryPage), c.file))), &svg)
		if n := len(svg.Rects); err != nil || n < 11 || svg.Rects[n-2].Width != "135" || svg.Rects[n-1].Width != "270" {
			t.Errorf("%s: rectangles %v, want four or more pairs of 135 and 270; err = %v", c.file, svg.Rects, err)
		}
		if !strings.Contains(text, "]("+c.file+")") {
			t.Errorf("the page does not show %s", c.file)
		}
	}
}

func TestRenderRefusesMissingRowsAndMixedResults(t *testing.T) {
	dir, manual := publication(t)
	if err := (&results{}).save(resultsPath(dir, iceSuite)); err != nil {
		t.Fatal(err)
	}
	before := readPages(manual)
	if err := render(dir, manual); !errors.Is(err, errIncomplete) || readPages(manual) != before {
		t.Errorf("err = %v, want errIncomplete and an unchanged page", err)
	}
	for _, other := range []origin{{Build: "other"}, {Machine: machine{Cores: 64}}} {
		if err := (&results{origin: other}).save(resultsPath(dir, iceSuite)); err != nil {
			t.Fatal(err)
		}
		if err := render(dir, manual); !errors.Is(err, errMixed) || readPages(manual) != before {
			t.Errorf("%+v: err = %v, want errMixed and an unchanged page", other, err)
		}
	}
}

func TestStandaloneSuiteIsRenderedAlone(t *testing.T) {
	all, manual := publication(t)
	for i, name := range standalone {
		dir := t.TempDir()
		if err := errors.Join(os.Rename(resultsPath(all, name), resultsPath(dir, name)), render(dir, manual)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(readPages(manual), "abc1234"); got != i+1 {
			t.Errorf("after %s, %d blocks name the commit", name, got)
		}
	}
	if err := render(all, manual); err != nil || strings.Count(readPages(manual), "abc1234") != len(standalone)+1 {
		t.Errorf("the other suites were not added to the page; err = %v", err)
	}
}

func TestFillNeedsBothMarkers(t *testing.T) {
	for _, page := range []string{"", "<!-- begin a -->", "<!-- end a -->\n<!-- begin a -->"} {
		if got, err := fill(page, map[string]string{"a": "x"}); err == nil {
			t.Errorf("fill(%q) = %q, want an error", page, got)
		}
	}
}

func TestTableHasALossColumnIfEitherSideLostInAnyRound(t *testing.T) {
	for side := range 2 {
		r := rounds(loss, []float64{0, 0, 0}, []float64{0, 0, 0})
		r.table.metrics = []metric{delivered, loss}
		s := section{results: &results{}, rows: []result{r}}
		without := s.tables()
		r.samples[side][2][loss] = 1
		if with := s.tables(); strings.Contains(without, string(loss)) || !strings.Contains(with, "0 (0–1)") {
			t.Errorf("side %d:\n%s%s", side, without, with)
		}
	}
}

func TestPageHasAVariantOnlyIfFloeIsBehindInIt(t *testing.T) {
	for _, c := range []struct {
		metric metric
		floe   []float64
		listed bool
	}{
		{delivered, []float64{8, 9}, true},
		{delivered, []float64{9, 11}, false},
		{delivered, []float64{11, 12}, false},
		{p99, []float64{11, 12}, true},
		{cpuEvent, []float64{8, 9}, false},
	} {
		main := rounds(c.metric, c.floe, []float64{10, 10})
		main.table.metrics = []metric{c.metric}
		variant := main
		main.name = "1 publisher"
		variant.name = "4 publishers"
		text := section{results: &results{}, rows: []result{main, variant}}.tables()
		if !strings.Contains(text, main.name) || strings.Contains(text, variant.name) != c.listed {
			t.Errorf("%s of %v:\n%s", c.metric, c.floe, text)
		}
	}
}
