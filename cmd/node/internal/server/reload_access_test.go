package server

import (
	"net/netip"
	"strings"
	"testing"
)

func TestRangesCoverOthersAloneOrTogether(t *testing.T) {
	parse := func(list string) (ranges []netip.Prefix) {
		for _, text := range strings.Fields(list) {
			ranges = append(ranges, netip.MustParsePrefix(text))
		}
		return ranges
	}
	for _, c := range []struct {
		outer, inner string
		covers       bool
	}{
		{outer: "10.0.0.0/8", inner: "10.1.0.0/16 127.0.0.0/8", covers: true},
		{outer: "10.0.0.0/25 10.0.0.128/26 10.0.0.192/26", inner: "10.0.0.0/24", covers: true},
		{outer: "fd00::/9 fd80::/9", inner: "fd00::/8", covers: true},
		{outer: "10.0.0.0/25 10.0.0.128/26", inner: "10.0.0.0/24"},
		{outer: "10.0.0.128/25", inner: "10.0.0.0/24"},
		{outer: "10.0.0.0/8", inner: "10.1.0.0/16 192.168.0.1/32"},
	} {
		if got := coversRanges(parse(c.outer), parse(c.inner)); got != c.covers {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
