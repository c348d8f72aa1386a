package routing

import (
	"iter"
	"maps"
	"strings"
)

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

// NearCandidates returns the names that [Near] should compare with an unknown
// word, at a cost that does not grow with the size of the set. For a small set
// these are all names. In a large one it looks up likely spellings of the word:
// in lower or upper case, with one part padded differently, or with one typo.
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
