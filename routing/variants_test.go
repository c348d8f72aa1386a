package routing

import (
	"slices"
	"testing"
)

func TestNearCandidatesDoesNotScanLargeSets(t *testing.T) {
	const known = "gnb_208_0000019b"
	all := func(func(string) bool) { t.Error("the set is scanned") }
	for _, word := range []string{"GNB_208_19B", "gnb_208_0000019", "gbn_208_0000019b", "xgnb_208_0000019b", "gnb-208_0000019b"} {
		got := Near(word, NearCandidates(word, maxScan+1, all, func(name string) bool { return name == known }))
		if !slices.Equal(got, []string{known}) {
			t.Errorf("%s: got %q", word, got)
		}
	}
}
