package api

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Policy sets how the events of the topics that match a NATS pattern are delivered.
type Policy struct {
	// Pattern is absent in a topic's policy, which combines all that match it.
	Pattern string `json:"pattern,omitempty"`
	// Durable selects at-least-once delivery to queue groups, Ice subscribers and links.
	Durable bool `json:"durable"`
	// KeepSeconds, unless 0, is how long an unreachable subscriber of a durable topic is kept. Without it, links and named
	// subscribers stay until they are removed, and a subscriber whose identity is a UUID is kept for an hour.
	KeepSeconds float64 `json:"keep_seconds,omitempty"`
	// MaxAgeSeconds, unless 0, is how long an event may wait before it is dropped.
	MaxAgeSeconds float64 `json:"max_age_seconds,omitempty"`
	// RetrySeconds, unless 0, is how long an event that a subscriber fails on is repeated before it is set aside.
	RetrySeconds float64 `json:"retry_seconds,omitempty"`
	// Receipts makes floe answer each NATS request to the topic itself, once the event is on disk. It needs Durable.
	Receipts bool `json:"receipts,omitempty"`
	// Latest makes the topic hold the last event of each operation and floe.key, which every new subscriber gets first. It
	// excludes Durable.
	Latest bool `json:"latest,omitempty"`
	// Key names the parameter, or a member of one as in "point.id", from which an event without floe.key gets its key. It needs
	// Latest, and Slice definitions that have it. Changing it clears the values.
	Key string `json:"key,omitempty"`
	// Warning is set in the response to setting a policy that may not do what was meant.
	Warning string `json:"warning,omitempty"`
}

var daysOrWeeks = regexp.MustCompile(`^(\d{1,5}(?:\.\d+)?) ?(d|days?|w|weeks?)(\d.*)?$`)

// DurationHint returns advice to append to the error for a duration in days or weeks, and otherwise "".
func DurationHint(text string) string {
	m := daysOrWeeks.FindStringSubmatch(strings.ToLower(text))
	if m == nil {
		return ""
	}
	days, _ := strconv.ParseFloat(m[1], 64) // the pattern admits only numbers
	if m[2][0] == 'w' {
		days *= 7
	}
	return fmt.Sprintf("; the largest unit is h, so write %s%s as %.8gh", m[1], m[2], 24*days)
}
