// Package nearnames words the suggestions for a misspelled name.
package nearnames

import (
	"iter"
	"strconv"
	"strings"

	"floe/routing"
)

// Of returns up to three known names that resemble word, quoted and joined with "or".
func Of(word string, known iter.Seq[string]) string {
	near := routing.Near(word, known)
	for i := range near {
		near[i] = strconv.Quote(near[i])
	}
	return strings.Join(near[:min(len(near), 3)], " or ")
}
