package routing_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"floe/routing"
)

func numberedMEIDs(t testing.TB, n int) *routing.MEIDMap {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprint("g", i)
	}
	s, _, err := routing.State{}.Apply(block(routing.MapUpdate, assign("a:1", names[:n/2]...), assign("b:1", names[n/2:]...)))
	if err != nil {
		t.Fatal(err)
	}
	return s.MEIDs
}

func TestFirstAgreesWithSorted(t *testing.T) {
	check := func(m *routing.MEIDMap, limit int, prefix string, owner *string) {
		var got, want []string
		for meid, o := range m.Sorted() {
			if len(want) < limit && strings.HasPrefix(meid, prefix) && (owner == nil || o == *owner) {
				want = append(want, meid+" "+o)
			}
		}
		for meid, o := range m.First(limit, prefix, owner) {
			got = append(got, meid+" "+o)
		}
		if !slices.Equal(got, want) {
			t.Errorf("limit %d, prefix %q: got %v, want %v", limit, prefix, got, want)
		}
	}
	check(nil, 1, "", nil)
	m := numberedMEIDs(t, 300)
	for _, limit := range []int{0, 1, 7, 150, 299, math.MaxInt} {
		for _, prefix := range []string{"", "g1", "g15", "g1\x00", strings.Repeat("g", 99)} {
			for _, owner := range []*string{nil, new("b:1"), new("")} {
				check(m, limit, prefix, owner)
			}
		}
	}
}

func BenchmarkFirstMEIDs(b *testing.B) {
	m := numberedMEIDs(b, 1_000_000)
	for _, limit := range []int{100, m.Len()} {
		b.Run(fmt.Sprint("limit=", limit), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				for range m.First(limit, "", nil) {
					break
				}
			}
		})
	}
}
