package routing

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
)

const (
	maxNear     = 5 // maximum number of suggestions
	maxDistance = 2 // maximum edit distance of a suggestion
	maxSpelling = 255
)

// Near returns the MEIDs in the map that are spelled like meid; see [Near] and [NearCandidates].
func (m *MEIDMap) Near(meid string) []string {
	all := func(yield func(string) bool) {
		for known := range m.All() {
			if !yield(known) {
				return
			}
		}
	}
	return Near(meid, NearCandidates(meid, m.Len(), all, func(name string) bool {
		_, known := m.Owner(name)
		return known
	}))
}

// Near returns up to five known names that are spelled like word, closest first. Names that differ only in case or zero
// padding (such as 0000019b and 00019b) come first. They are followed by names within an edit distance of two, provided
// that this is at most half the length of the longer name.
func Near(word string, known iter.Seq[string]) []string {
	type candidate struct {
		distance int
		name     string
	}
	if len(word) > maxSpelling {
		return nil
	}
	var found []candidate
	plain := string(unpadded(nil, word))
	var buf []byte
	for name := range known {
		d := 0
		buf = unpadded(buf[:0], name)
		if string(buf) != plain {
			d = distance(word, name)
		}
		if d > min(maxDistance, max(len(word), len(name))/2) {
			continue
		}
		found = append(found, candidate{d, name})
		slices.SortFunc(found, func(a, b candidate) int {
			return cmp.Or(a.distance-b.distance, strings.Compare(a.name, b.name))
		})
		found = found[:min(len(found), maxNear)]
	}
	var list []string
	for _, c := range found {
		list = append(list, c.name)
	}
	return list
}

// unpadded appends meid in lower case, without the leading zeros of each alphanumeric run.
func unpadded(b []byte, meid string) []byte {
	start := true // at the start of a run
	for i := range len(meid) {
		c := meid[i]
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		word := c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 0x80
		if start && c == '0' && i+1 < len(meid) && isAlnum(meid[i+1]) {
			continue
		}
		start = !word
		b = append(b, c)
	}
	return b
}

func isAlnum(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}

// distance returns the number of insertions, deletions, substitutions and adjacent swaps that turn a into b. A result
// above maxDistance is inexact. At least one of the two words must be no longer than maxSpelling bytes.
func distance(a, b string) int {
	if len(a)-len(b) > maxDistance || len(b)-len(a) > maxDistance {
		return maxDistance + 1
	}
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return edits(a, b)
}

// edits computes the edit distance by dynamic programming, keeping only the last three rows.
func edits(a, b string) int {
	var rows [3][maxSpelling + maxDistance + 1]uint16
	before, was, now := rows[0][:len(b)+1], rows[1][:len(b)+1], rows[2][:len(b)+1]
	for j := range was {
		was[j] = uint16(j)
	}
	for i := range len(a) {
		now[0] = uint16(i + 1)
		least := now[0]
		for j := range len(b) {
			cost := uint16(1)
			if a[i] == b[j] {
				cost = 0
			}
			now[j+1] = min(was[j]+cost, was[j+1]+1, now[j]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				now[j+1] = min(now[j+1], before[j-1]+1)
			}
			least = min(least, now[j+1])
		}
		if least > maxDistance {
			return maxDistance + 1
		}
		before, was, now = was, now, before
	}
	return int(was[len(b)])
}

const (
	// maxScan is the size of the largest set in which every name is compared with the unknown word.
	maxScan = 2000
	// maxEdited is the number of trailing bytes of a word in which typos are tried.
	maxEdited = 32
	// maxZeros is the longest zero padding that is tried.
	maxZeros = 8
	// typoLetters are the letters that are tried in place of a wrong or missing one.
	typoLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./"
)

// NearCandidates returns the names that [Near] should compare with an unknown word. Its cost does not grow with the
// size of the set. For a small set it returns all names. For a large set it generates likely spellings of the word, and
// returns those that exist. It tries lower and upper case, different zero padding of one part, and single typos.
func NearCandidates(word string, size int, all iter.Seq[string], has func(string) bool) iter.Seq[string] {
	if size <= maxScan || len(word) > maxSpelling { // Near ignores such a word
		return all
	}
	found := map[string]bool{}
	try := func(name string) {
		if has(name) {
			found[name] = true
		}
	}
	for _, w := range []string{word, strings.ToLower(word), strings.ToUpper(word)} {
		try(w)
		paddings(w, try)
	}
	typos(word, try)
	return maps.Keys(found)
}

func paddings(word string, try func(string)) {
	for i := range len(word) {
		if isAlnum(word[i]) && (i == 0 || !isAlnum(word[i-1])) {
			for zeros := range maxZeros + 1 {
				try(word[:i] + strings.Repeat("0", zeros) + strings.TrimLeft(word[i:], "0"))
			}
		}
	}
}

func typos(word string, try func(string)) {
	for i := max(0, len(word)-maxEdited); i <= len(word); i++ {
		head, tail, next := word[:i], word[i:], word[min(i+1, len(word)):]
		try(head + next)
		if next != "" {
			try(head + next[:1] + tail[:1] + next[1:])
		}
		for j := range len(typoLetters) {
			try(head + typoLetters[j:j+1] + tail)
			try(head + typoLetters[j:j+1] + next)
		}
	}
}
