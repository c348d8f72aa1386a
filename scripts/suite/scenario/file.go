// Package scenario reads and writes scenario files: the settings of a failure run, followed by timed faults and
// expectations. docs/operate/failure-testing.md describes the format. Start reading at [Read] and [File.Compile].
package scenario

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// File is a scenario whose steps have not been checked yet, because they depend on the nodes of the cluster.
type File struct {
	// Text is the content of the file in UTF-8, with Unix line endings.
	Text     string
	Settings []Setting

	lines []line
}

// Setting is a line that stands for the flag of the same name.
type Setting struct {
	Line        int
	Name, Value string
}

// settingNames lists the flags that a scenario may set.
var settingNames = []string{"nodes", "non-voters", "workload", "seed", "time", "rate", "tls", "balancer", "round-trip", "node-flag"}

// line is a line that is neither empty nor a setting.
type line struct {
	number int
	words  []string
}

// LineError is a mistake in one line of a scenario.
type LineError struct {
	Line int
	Err  error
}

// Error implements error.
func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// Unwrap returns the cause.
func (e *LineError) Unwrap() error { return e.Err }

const (
	// maxSize is the size limit of a file in bytes, and maxWord that of a word in a step.
	maxSize = 1 << 20
	maxWord = 1000
	// maxTime is the limit of every time in a scenario.
	maxTime = 7 * 24 * time.Hour
)

// Read reads a scenario in UTF-8, or in UTF-16 with a byte order mark.
func Read(r io.Reader) (*File, error) {
	b, err := io.ReadAll(io.LimitReader(transform.NewReader(r, unicode.BOMOverride(transform.Nop)), maxSize+1))
	if err != nil {
		return nil, err
	}
	if len(b) > maxSize {
		return nil, errors.New("a scenario is at most 1 MiB")
	}
	f := &File{Text: strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(b))}
	for i, text := range strings.Split(f.Text, "\n") {
		if err := f.add(i+1, text); err != nil {
			return nil, &LineError{i + 1, err}
		}
	}
	return f, nil
}

func (f *File) add(number int, text string) error {
	words := strings.Fields(text)
	if i := slices.IndexFunc(words, func(w string) bool { return strings.HasPrefix(w, "#") }); i >= 0 {
		words = words[:i]
	}
	if len(words) == 0 {
		return nil
	}
	if strings.ContainsRune(text, 0) || slices.ContainsFunc(words, func(w string) bool { return len(w) > maxWord }) {
		return errors.New("this is not the text of a scenario")
	}
	name := strings.ToLower(words[0])
	if !slices.Contains(settingNames, name) {
		f.lines = append(f.lines, line{number, joinUnits(words)})
		return nil
	}
	if len(f.lines) > 0 {
		return fmt.Errorf("the setting %s must come before the first step", name)
	}
	i := slices.IndexFunc(f.Settings, func(s Setting) bool { return s.Name == name })
	if i >= 0 && name != "node-flag" {
		return fmt.Errorf("line %d has already set %s", f.Settings[i].Line, name)
	}
	value := strings.Join(words[1:], " ")
	switch {
	case name == "tls", name == "balancer":
		switch strings.ToLower(value) {
		case "", "on", "yes", "true":
			value = "true"
		case "off", "no", "false":
			value = "false"
		default:
			return fmt.Errorf("invalid %s %q: want on or off", name, value)
		}
	case value == "":
		return fmt.Errorf("the setting %s needs a value", name)
	case name == "time":
		value = strings.Join(joinUnits(words[1:]), " ")
	}
	f.Settings = append(f.Settings, Setting{number, name, value})
	return nil
}

var number = regexp.MustCompile(`^[+-]?[0-9.]+$`)

// joinUnits removes the space between a number and its unit, as in "2 s".
func joinUnits(words []string) (out []string) {
	for i, word := range words {
		unit := strings.TrimSuffix(word, ":")
		if i > 0 && number.MatchString(words[i-1]) && slices.Contains([]string{"ms", "s", "m", "h", "%"}, unit) {
			out[len(out)-1] += word
		} else {
			out = append(out, word)
		}
	}
	return out
}

func parseTime(word string) (time.Duration, error) {
	d, err := time.ParseDuration(word)
	if err != nil || d < 0 || d > maxTime {
		return 0, fmt.Errorf("invalid time %q: want a time with its unit, such as 2s or 500ms, of at most a week", word)
	}
	return d, nil
}
