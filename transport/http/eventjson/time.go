package eventjson

import (
	"strings"
	"time"
)

// Time is the time of a recorded event. Besides RFC 3339, it reads the variants that databases and scripts write: a space
// in place of T, an offset such as +01 or +0100, and none for UTC.
type Time time.Time

// UnmarshalText implements [encoding.TextUnmarshaler]. Its error is a *[time.ParseError].
func (t *Time) UnmarshalText(text []byte) error {
	const dateAndTime = "2006-01-02T15:04:05"
	value := strings.ToUpper(string(text))
	if date := len(time.DateOnly); len(value) > date && value[date] == ' ' {
		value = value[:date] + "T" + value[date+1:]
	}

	for _, offset := range []string{"", "Z07", "Z0700", " Z0700", "Z07:00"} {
		if parsed, err := time.Parse(dateAndTime+offset, value); err == nil {
			*t = Time(parsed)
			return nil
		}
	}
	return (*time.Time)(t).UnmarshalText(text) // its error names the standard form
}
