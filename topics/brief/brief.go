// Package brief shortens lists for status lines, errors and log messages.
//
// Texts that the history stores must not use it, because they may never change.
package brief

import (
	"fmt"
	"strings"
)

// Usual is the limit for a list that has a line to itself.
const Usual = 10

// List joins up to limit items with commas, and counts the rest.
func List(items []string, limit int) string { return Join(items, ", ", limit) }

// Join is [List] with another separator.
func Join(items []string, separator string, limit int) string {
	shown := items[:min(len(items), limit)]
	return strings.Join(shown, separator) + More(len(items)-len(shown))
}

// More returns the end of a list that omits count items, or "" if it omits none.
func More(count int) string {
	if count <= 0 {
		return ""
	}
	return fmt.Sprintf(" and %d more", count)
}
