package config

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Verdict describes how floe treats a property.
type Verdict string

// The verdicts.
const (
	// Honoured properties have the effect that they have in IceStorm.
	Honoured Verdict = "honoured"
	// Irrelevant properties change nothing that a client can observe.
	Irrelevant Verdict = "irrelevant"
	// Unsupported properties are ignored with a warning.
	Unsupported Verdict = "unsupported"
	// Refused properties prevent floe from starting: they are invalid, or restrict access in a way that floe cannot
	// enforce.
	Refused Verdict = "refused"
)

var bySeverity = []Verdict{Honoured, Irrelevant, Unsupported, Refused}

// Entry is one property setting: a line of a file, or a command-line argument.
type Entry struct {
	// File is empty for the command line.
	File    string  `json:"file"`
	Line    int     `json:"line"`
	Name    string  `json:"property"`
	Value   string  `json:"-"`
	Verdict Verdict `json:"verdict"`
	Reason  string  `json:"reason"`
	// Warn is set if Reason should be shown to the operator as a warning.
	Warn bool `json:"warning"`
}

// Where returns the entry's file and line, or "command line".
func (e *Entry) Where() string {
	if e.File == "" {
		return "command line"
	}
	return fmt.Sprintf("%s: line %d", e.File, e.Line)
}

// Mark sets the entry's verdict and reason. It does nothing if the entry is already refused or has a more severe
// verdict, or if e is nil.
func (e *Entry) Mark(v Verdict, format string, args ...any) {
	if e != nil && e.Verdict != Refused && slices.Index(bySeverity, v) >= slices.Index(bySeverity, e.Verdict) {
		e.Verdict, e.Reason, e.Warn = v, fmt.Sprintf(format, args...), v == Unsupported || v == Refused
	}
}

// Caution is like Mark, but always sets Warn.
func (e *Entry) Caution(v Verdict, format string, args ...any) {
	if e != nil {
		e.Mark(v, format, args...)
		e.Warn = true
	}
}

// properties are the entries in effect for one Ice communicator, by name.
type properties map[string]*Entry

// add applies an entry. As in Ice, an empty value clears the property.
func (p properties) add(e *Entry) {
	p[e.Name] = e
	if e.Value == "" {
		delete(p, e.Name)
	}
}

func (p properties) text(name string) string {
	if e := p[name]; e != nil {
		return e.Value
	}
	return ""
}

// number parses an integer property. As in Ice, an invalid value yields a warning and the fallback.
func (p properties) number(name string, fallback int) int {
	n, err := strconv.ParseInt(p.text(name), 10, 32)
	if err != nil {
		p[name].Mark(Unsupported, "the value is not a 32-bit integer and is ignored")
		return fallback
	}
	return int(n)
}

// list reads values that are separated by commas or white space.
func (p properties) list(name string) []string {
	words, err := splitWords(p.text(name), ", \t")
	if err != nil {
		p[name].Mark(Refused, "%v", err)
	}
	return words
}

// under returns the entries whose names begin with prefix, sorted by name.
func (p properties) under(prefix string) []*Entry {
	var found []*Entry
	for _, name := range slices.Sorted(maps.Keys(p)) {
		if strings.HasPrefix(name, prefix) {
			found = append(found, p[name])
		}
	}
	return found
}
