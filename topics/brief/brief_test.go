package brief

import "testing"

func TestListCountsOnlyWhatItOmits(t *testing.T) {
	items := []string{"a", "b", "c"}
	for limit, want := range map[int]string{1: "a and 2 more", 2: "a, b and 1 more", 3: "a, b, c", 4: "a, b, c"} {
		if got := List(items, limit); got != want {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
	if got := Join(items, "; ", 2); got != "a; b and 1 more" {
		t.Errorf("with another separator: got %q", got)
	}
	if got := List(nil, 2) + More(-1); got != "" {
		t.Errorf("without items: got %q", got)
	}
}
