// Package brief shortens lists for status lines and log messages.
package brief

import (
	"fmt"
	"strings"
)

const maxItems = 10

// Join joins the first items of a list with sep, and counts the rest.
func Join(items []string, sep string) string {
	if len(items) <= maxItems {
		return strings.Join(items, sep)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:maxItems], sep), len(items)-maxItems)
}
