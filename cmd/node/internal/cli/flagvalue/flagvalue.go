// Package flagvalue has flag values that are validated when they are set, and helpers for the sets that hold them.
package flagvalue

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"floe/fsm"
	"floe/transport/http/api"
)

// Checked implements pflag.Value. It stores a flag as text, which Check validates and normalizes when it is set.
type Checked struct {
	Text, Kind string
	Check      func(string) (string, error)
}

var errEmpty = errors.New("the value must not be empty")

// String implements pflag.Value.
func (v *Checked) String() string { return v.Text }

// Type implements pflag.Value.
func (v *Checked) Type() string { return v.Kind }

// Set implements pflag.Value.
func (v *Checked) Set(text string) error {
	if strings.TrimSpace(text) == "" {
		return errEmpty
	}
	text, err := v.Check(text)
	if err != nil {
		return err
	}
	v.Text = text
	return nil
}

// Text accepts any text that is not blank. text is the default.
func Text(text string) *Checked {
	return &Checked{Text: text, Kind: "text", Check: func(s string) (string, error) { return s, nil }}
}

// Duration accepts a duration above zero. d is the default.
func Duration(d time.Duration) *Checked {
	return &Checked{Text: fsm.DurationText(d), Kind: "duration", Check: func(s string) (string, error) {
		if d, err := time.ParseDuration(s); err != nil || d <= 0 {
			return "", fmt.Errorf("%q is not a duration above zero, such as 500ms, 5s or 2m%s", s, api.DurationHint(s))
		}
		return s, nil
	}}
}

// OffOrLonger accepts "off" or a duration of at least least.
func OffOrLonger(least time.Duration) *Checked {
	return &Checked{Text: "off", Kind: "duration", Check: func(s string) (string, error) {
		if d, err := time.ParseDuration(s); s != "off" && (err != nil || d < least) {
			return "", fmt.Errorf("%q is neither off nor a duration of at least %v%s", s, least, api.DurationHint(s))
		}
		return s, nil
	}}
}

// Number accepts integers from low to high. n is the default.
func Number(n, low, high int64) *Checked {
	return &Checked{Text: strconv.FormatInt(n, 10), Kind: "number", Check: func(s string) (string, error) {
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil || n < low || n > high {
			return "", fmt.Errorf("%q is not a whole number from %d to %d", s, low, high)
		}
		return s, nil
	}}
}

// OrWord makes a number or size also accept the given words, which node.ConfigOf converts to 0.
func OrWord(v *Checked, words ...string) *Checked {
	check := v.Check
	v.Check = func(s string) (string, error) {
		if slices.Contains(words, s) {
			return s, nil
		}
		return check(s)
	}
	return v
}

// WithDefault makes text the default of v, and returns v.
func WithDefault(text string, v *Checked) *Checked {
	v.Text = text
	return v
}

// OffByDefault makes a limit optional.
func OffByDefault(v *Checked) *Checked {
	v.Text = "off"
	return OrWord(v, "off")
}

// Choice accepts one of choices. text is the default.
func Choice(text string, choices ...string) *Checked {
	return &Checked{Text: text, Kind: strings.Join(choices, "|"), Check: func(s string) (string, error) {
		if !slices.Contains(choices, s) {
			return "", fmt.Errorf("%q must be one of %s", s, strings.Join(choices, ", "))
		}
		return s, nil
	}}
}

// Size accepts a size of at least least bytes, with an optional unit such as MiB.
func Size(text string, least int64) *Checked {
	return &Checked{Text: text, Kind: "bytes", Check: func(s string) (string, error) {
		n, err := ParseSize(s)
		if err == nil && n < least {
			err = fmt.Errorf("%q is less than %d bytes, the minimum", s, least)
		}
		return s, err
	}}
}

// ParseSize parses "1048576", "1MiB" or "1.5 GiB", up to 1 TiB.
func ParseSize(s string) (int64, error) {
	n, err := humanize.ParseBytes(strings.TrimPrefix(strings.TrimSpace(s), "+"))
	if err != nil || n == 0 || n > 1<<40 || strings.Contains(s, ",") { // the library reads 1,5GiB as 15GiB
		return 0, fmt.Errorf("%q is not a number of bytes above zero, such as 65536 or 16MiB", s)
	}
	return int64(n), nil
}

// mapList converts each item of a comma-separated list, without its surrounding spaces.
func mapList(s string, convert func(string) (string, error)) (_ string, err error) {
	parts := strings.Split(s, ",")
	for i, p := range parts {
		if parts[i], err = convert(strings.TrimSpace(p)); err != nil {
			return "", err
		}
	}
	return strings.Join(parts, ","), nil
}

// CheckList validates each item of a comma-separated list, and returns the list without surrounding spaces.
func CheckList(s string, check func(string) error) (string, error) {
	return mapList(s, func(item string) (string, error) { return item, check(item) })
}

// InsecureByDefault is the value of a bare --insecure.
const InsecureByDefault = "peer,http"

// Insecure accepts a list of listener names, or a boolean: true is the same as a bare --insecure.
func Insecure() *Checked {
	return &Checked{Kind: "names", Check: func(s string) (string, error) {
		switch on, err := strconv.ParseBool(s); {
		case err != nil:
			return CheckList(s, Choice("", "peer", "http", "nats").Set)
		case on:
			return InsecureByDefault, nil
		}
		return "", nil
	}}
}

// Bool accepts a boolean, and is false by default.
func Bool() *Checked {
	return &Checked{Text: "false", Kind: "bool", Check: func(s string) (string, error) {
		yes, err := strconv.ParseBool(s)
		if err != nil {
			return "", fmt.Errorf("%q is neither true nor false", s)
		}
		return strconv.FormatBool(yes), nil
	}}
}

// GrowingList implements pflag.Value for a list whose repeats add up. The first one replaces the default.
type GrowingList struct {
	*Checked
	separator string
	given     []string
}

// AddingUp makes the repeats of the list v add up. separator stands between its items.
func AddingUp(v *Checked, separator string) *GrowingList {
	return &GrowingList{Checked: v, separator: separator}
}

// Set implements pflag.Value.
func (l *GrowingList) Set(text string) error {
	if err := l.Checked.Set(text); err != nil {
		return err
	}
	if l.Text == "" || l.Text == "off" { // as after --insecure=false or --ice off
		l.given = nil
		return nil
	}
	earlier := l.given
	for item := range strings.SplitSeq(l.Text, l.separator) {
		if !slices.Contains(earlier, item) {
			l.given = append(l.given, item)
		}
	}
	l.Text = strings.Join(l.given, l.separator)
	return nil
}

// Repeated implements pflag.Value for a flag that may be repeated.
type Repeated struct {
	Kind  string
	Items []string
}

// String implements pflag.Value.
func (l *Repeated) String() string { return strings.Join(l.Items, ",") }

// Type implements pflag.Value.
func (l *Repeated) Type() string { return l.Kind }

// Set implements pflag.Value.
func (l *Repeated) Set(text string) error {
	if strings.TrimSpace(text) == "" {
		return errEmpty
	}
	l.Items = append(l.Items, text)
	return nil
}

// ChoicesOf returns the values of a flag created by Choice. For other flags it returns at most one element.
func ChoicesOf(v pflag.Value) []string { return strings.Split(v.Type(), "|") }
