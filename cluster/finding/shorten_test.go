package finding

import (
	"slices"
	"strings"
	"testing"
)

func TestShortenSortsAndCountsAllButTenUnlessThatSavesNoLine(t *testing.T) {
	for texts, want := range map[string]string{
		"kjihgfedcba":  "a,b,c,d,e,f,g,h,i,j,k",
		"lkjihgfedcba": "a,b,c,d,e,f,g,h,i,j,2 more letters",
	} {
		got := Of(EventsLost, strings.Split(texts, "")...).Shorten("letters")
		if want := Of(EventsLost, strings.Split(want, ",")...); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
