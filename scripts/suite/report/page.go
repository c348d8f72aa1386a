// Package report writes the results of a failure run for a terminal, as report.json and as a self-contained
// report.html. Start with [Page].
package report

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/schedule"
)

// Page is the content of a report.
type Page struct {
	// Result is Broken if a guarantee was broken or an expectation was not met, otherwise Inconclusive if the run has
	// Flaws, otherwise TooBusy if something could not be judged, and otherwise Kept.
	// Headline says the same in a sentence. Conclude sets both.
	Result   check.Result `json:"result"`
	Headline string       `json:"headline"`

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
	// HomeFaults holds the faults of the first cluster. The others test only the links.
	HomeFaults []check.Fault `json:"-"`
	// Scenario is the name of the scenario that the run followed, and ScenarioText is the content of scenario.txt.
	Scenario     string `json:"scenario,omitempty"`
	ScenarioText string `json:"-"`

	// Operations counts the requested changes, or the published events if the run made no changes. Acknowledged counts
	// those that succeeded, and Lost those that succeeded but are missing.
	Operations    int                  `json:"operations"`
	Acknowledged  int                  `json:"acknowledged"`
	Lost          int                  `json:"lost"`
	Recovered     int                  `json:"recovered"`
	Outcomes      []Outcome            `json:"outcomes"`
	LeaderChanges int                  `json:"leader_changes"`
	Verdicts      []check.Verdict      `json:"verdicts"`
	Progress      *check.Progress      `json:"progress,omitempty"`
	ChangesEnded  bool                 `json:"changes_ended,omitempty"` // the run had a quiet stretch, which Progress does not cover
	Services      []check.Service      `json:"services,omitempty"`
	Converged     *check.CatchUpResult `json:"converged,omitempty"`
	Events        *check.EventResult   `json:"events,omitempty"`
	Timeline      Timeline             `json:"timeline"`
	// Pictures lists the file names of the visualizations of non-linearizable histories.
	Pictures []string `json:"pictures,omitempty"`
	// Logs lists the file names of the nodes' logs.
	Logs []string `json:"-"`

	// HasChanges is false if Operations, Acknowledged and Lost count events, or nothing.
	HasChanges   bool          `json:"has_changes"`
	Expectations []Expectation `json:"expectations,omitempty"`
	// Losses counts the lost deliveries of events and messages, by workload and cause.
	Losses  []check.Loss  `json:"losses,omitempty"`
	Machine check.Machine `json:"machine"`
	// NotTried lists the kinds of fault that the run did not inject, and Unchecked what it had no means to check.
	NotTried  []check.Omission `json:"faults_not_tried,omitempty"`
	Unchecked []check.Omission `json:"unchecked,omitempty"`
	// Flaws lists the steps that could not run and the faults whose symptom was absent.
	Flaws []check.Omission `json:"flaws,omitempty"`
	// External is set if the user started the cluster.
	External bool `json:"external,omitempty"`
}

// Expectation is an expectation of a scenario with its result.
type Expectation struct {
	check.Expectation
	Result check.Result `json:"verdict"`
}

// Outcome counts the operations of one kind.
type Outcome struct {
	Func    string `json:"operation"`
	Name    string `json:"name"`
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
			all[o.Func] = &Outcome{Func: o.Func, Name: check.OperationName(o.Func)}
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
