// Package report writes the results of a failure run as report.json and a self-contained report.html.
// Start with [Page].
package report

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"html/template"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/schedule"
)

// Page is the content of a report.
type Page struct {
	Command    string            `json:"command"`
	Commit     string            `json:"commit"`
	Versions   map[string]string `json:"versions"`
	Date       time.Time         `json:"date"`
	Processors int               `json:"processors"`
	Network    string            `json:"network"`
	Note       string            `json:"note,omitempty"`
	Seed       uint64            `json:"seed"`
	Schedule   []schedule.Step   `json:"schedule"`
	Faults     []check.Fault     `json:"faults"`

	// Operations counts the requested changes, or the published events if the run made no changes. Acknowledged counts
	// those that succeeded, and Lost those that succeeded but are missing.
	Operations    int                `json:"operations"`
	Acknowledged  int                `json:"acknowledged"`
	Lost          int                `json:"lost"`
	Recovered     int                `json:"recovered"`
	Outcomes      []Outcome          `json:"outcomes"`
	LeaderChanges int                `json:"leader_changes"`
	Verdicts      []check.Verdict    `json:"verdicts"`
	Progress      *check.Progress    `json:"progress,omitempty"`
	Services      []check.Service    `json:"services,omitempty"`
	Converged     *check.Converged   `json:"converged,omitempty"`
	Events        *check.EventResult `json:"events,omitempty"`
	Timeline      Timeline           `json:"timeline"`
	// Pictures lists the file names of the visualizations of non-linearizable histories.
	Pictures []string `json:"pictures,omitempty"`
}

// Outcome counts the operations of one kind.
type Outcome struct {
	Func    string `json:"operation"`
	OK      int    `json:"ok"`
	Refused int    `json:"refused"`
	Fail    int    `json:"failed"`
	Info    int    `json:"unknown"`
}

// Count counts operations by kind and outcome.
func Count(ops []history.Op) []Outcome {
	all := map[string]*Outcome{}
	for _, o := range ops {
		if all[o.Func] == nil {
			all[o.Func] = &Outcome{Func: o.Func}
		}
		all[o.Func].add(o)
	}
	var out []Outcome
	for _, name := range slices.Sorted(maps.Keys(all)) {
		out = append(out, *all[name])
	}
	return out
}

func (c *Outcome) add(o history.Op) {
	switch {
	case o.Outcome == history.OK && o.Out.Refused:
		c.Refused++
	case o.Outcome == history.OK:
		c.OK++
	case o.Outcome == history.Fail:
		c.Fail++
	default:
		c.Info++
	}
}

// Broken reports whether any guarantee was broken.
func (p *Page) Broken() bool { return len(p.verdictsWith(check.Broken)) > 0 }

// verdictsWith returns the verdicts whose outcome is w.
func (p *Page) verdictsWith(w check.Word) []check.Verdict {
	return slices.DeleteFunc(slices.Clone(p.Verdicts), func(v check.Verdict) bool { return v.Word != w })
}

// Headline summarizes the result of the run.
func (p *Page) Headline() string {
	untested := ""
	if n := len(p.verdictsWith(check.NotTested)); n > 0 {
		untested = fmt.Sprintf(", %d not tested", n)
	}
	if p.Broken() {
		return "a guarantee was broken" + untested
	}
	if untested != "" {
		return "every tested guarantee was kept" + untested
	}
	return "every guarantee was kept"
}

// Untested returns a line that lists the guarantees that the run did not exercise, or "" if there are none.
func (p *Page) Untested() string {
	var names []string
	for _, v := range p.verdictsWith(check.NotTested) {
		names = append(names, v.Guarantee)
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("not tested: %s\n", strings.Join(names, "; "))
}

// LastLine returns the run's operation counts as one line.
func (p *Page) LastLine() string {
	return fmt.Sprintf("%d operations, %d acknowledged, %d lost", p.Operations, p.Acknowledged, p.Lost)
}

// Text formats the verdicts for a terminal.
func (p *Page) Text() string {
	var b strings.Builder
	for _, v := range p.Verdicts {
		fmt.Fprintln(&b, v)
	}
	return b.String()
}

// Write writes report.json and report.html.
func (p *Page) Write(dir string) error {
	j, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "report.json"), append(j, '\n'), 0o644); err != nil {
		return err
	}
	text, err := p.HTML()
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "report.html"), []byte(text), 0o644)
}

//go:embed page.html
var pageText string

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"seconds": func(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) },
	"at":      func(ns int64) string { return fmt.Sprintf("%.2f", time.Duration(ns).Seconds()) },
	"percent": func(f float64) string { return fmt.Sprintf("%.1f %%", 100*f) },
	"join":    func(all []string) string { return strings.Join(all, ", ") },
	"word":    verdictLabel,
	"class":   func(v check.Verdict) string { return strings.ReplaceAll(string(v.Word), " ", "-") },
	"ms":      func(d time.Duration) string { return fmt.Sprintf("%.1f ms", float64(d)/1e6) },
}).Parse(pageText))

// verdictLabel returns the text of a verdict's table cell.
func verdictLabel(v check.Verdict) string {
	if v.Word == check.Broken {
		return fmt.Sprintf("broken, %d times", v.Total)
	}
	return string(v.Word)
}

// HTML renders report.html. The page is self-contained, except for links to the visualizations of failing histories.
func (p *Page) HTML() (string, error) {
	var b strings.Builder
	err := page.Execute(&b, struct {
		*Page
		Picture template.HTML
	}{p, template.HTML(p.Timeline.SVG(p.Faults))}) // safe: the SVG holds only numbers and the suite's own strings
	return b.String(), err
}
