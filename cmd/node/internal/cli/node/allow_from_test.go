package node

import (
	"fmt"
	"strings"
	"testing"
)

func TestAllowFromHasAListForEachListener(t *testing.T) {
	c, err := optionsOf(t, "--allow-from", "10.0.0.0/24, ice=10.0.1.1,10.0.1.2, nbi = ::1; 10.0.2.0/24")
	if got := fmt.Sprint(c.AllowFrom, c.AllowFromFor, err); got != "[10.0.0.0/24 10.0.2.0/24] map[ice:[10.0.1.1/32 10.0.1.2/32] nbi:[::1/128]] <nil>" {
		t.Errorf("got %s", got)
	}
	for _, bad := range []string{"nib=10.0.0.1", "nbi=", "=10.0.0.1", "ice,nbi=10.0.0.1"} {
		if _, _, err := parseAllowFrom(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func FuzzParseAllowFrom(f *testing.F) {
	f.Add("10.0.0.0/24; ice=10.0.1.1,::1,nbi=10.0.0.7")
	f.Fuzz(func(t *testing.T, text string) {
		all, own, err := parseAllowFrom(text)
		for _, ranges := range own {
			all = append(all, ranges...)
		}
		if err == nil && len(all) != 1+strings.Count(text, ",")+strings.Count(text, ";") {
			t.Errorf("%q gives %v", text, all)
		}
	})
}
