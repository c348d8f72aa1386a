package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// results is the file in which --out keeps the samples of one suite.
type results struct {
	origin
	Date  string     `json:"date"`
	Peer  string     `json:"peer,omitempty"` // the other server and the client library, with their versions
	Sides [2]string  `json:"sides"`
	Rows  []savedRow `json:"rows"`
	// References names the servers that have rows of their own, with their versions.
	References string `json:"references,omitempty"`
}

// origin says what was measured, and where. All results in one directory have the same origin.
type origin struct {
	Commit   string  `json:"commit"`
	Build    string  `json:"build"`              // SHA-256 of the floe binary
	Settings string  `json:"settings,omitempty"` // the flags that change what a row measures
	Machine  machine `json:"machine"`
}

type savedRow struct {
	Name    string      `json:"name"`
	Error   string      `json:"error,omitempty"`
	Seconds float64     `json:"seconds"` // how long all rounds took
	Samples [2][]sample `json:"samples"` // one list for each side, with one sample per round
}

// errMixed is returned for results of different origins.
var errMixed = errors.New("results must not be mixed")

// check returns errMixed unless results of the two origins may stand side by side. It compares binaries instead of
// commits, so that a commit that changes only documents or the benchmark does not void the results.
func (o origin) check(other origin) error {
	a, b := o.Machine, other.Machine
	switch {
	case o.Build != other.Build:
		return fmt.Errorf("%w: floe %.12s of commit %s, and floe %.12s of commit %s",
			errMixed, o.Build, o.Commit, other.Build, other.Commit)
	case o.Settings != other.Settings:
		return fmt.Errorf("%w: measured with the flags %q, and with %q", errMixed, o.Settings, other.Settings)
	case a.CPU != b.CPU || a.Cores != b.Cores || a.Kernel != b.Kernel || a.FileSystem != b.FileSystem:
		return fmt.Errorf("%w: measured on %s, and on %s", errMixed, a, b)
	}
	return nil
}

func resultsPath(dir, suite string) string { return filepath.Join(dir, "bench-"+suite+".json") }

// loadResults returns the results in dir by suite, and their common origin. A missing directory holds none.
func loadResults(dir string) (all map[string]*results, common origin, err error) {
	all = map[string]*results{}
	for _, name := range suiteNames() {
		path := resultsPath(dir, name)
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		r := &results{}
		if err == nil {
			err = json.Unmarshal(data, r)
		}
		if len(all) == 0 {
			common = r.origin
		}
		if err == nil {
			err = common.check(r.origin)
		}
		if err != nil {
			return nil, common, fmt.Errorf("%s: %w", path, err)
		}
		all[name] = r
	}
	return all, common, nil
}

// find returns the saved result of a row. It has no samples if the row has not run or has failed.
func (r *results) find(of row) result {
	for _, saved := range r.Rows {
		if saved.Name == of.name && saved.Error == "" {
			return result{row: of, samples: saved.Samples}
		}
	}
	return result{row: of}
}

// put adds a result, or replaces the earlier one of its row.
func (r *results) put(got result, took time.Duration) {
	saved := savedRow{Name: got.name, Seconds: took.Round(time.Millisecond).Seconds(), Samples: got.samples}
	if got.err != nil {
		saved.Error = got.err.Error()
	}
	r.Rows = append(slices.DeleteFunc(r.Rows, func(s savedRow) bool { return s.Name == got.name }), saved)
}

// save replaces the file atomically, so that an interruption loses no earlier row.
func (r *results) save(path string) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", append(data, '\n'), 0o666); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
