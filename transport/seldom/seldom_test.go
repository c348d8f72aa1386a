package seldom

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// While the table has space, a line is allowed exactly if no equal line was allowed within Pause, and it reports how
// many were suppressed since then.
func TestMayMatchesModel(t *testing.T) {
	type call struct {
		message, peer string
		at            time.Time
		allowed       bool
	}
	rapid.Check(t, func(t *rapid.T) {
		var l Lines[string]
		var past []call
		now := time.Unix(0, 0)
		for range rapid.IntRange(1, 200).Draw(t, "calls") {
			now = now.Add(rapid.SampledFrom([]time.Duration{0, 1, time.Second, Pause - 1, Pause, time.Hour}).Draw(t, "pause"))
			next := call{rapid.SampledFrom([]string{"a", "b"}).Draw(t, "message"), rapid.SampledFrom([]string{"", "x", "y", "z"}).Draw(t, "peer"), now, true}
			want := 0
			for i := len(past) - 1; i >= 0; i-- {
				before := past[i]
				if before.message != next.message || before.peer != next.peer {
					continue
				}
				if before.allowed {
					next.allowed = now.Sub(before.at) >= Pause
					break
				}
				want++
			}
			if !next.allowed {
				want = 0
			}
			past = append(past, next)
			if withheld, ok := l.May(next.message, next.peer, now); ok != next.allowed || withheld != want {
				t.Fatalf("got %d, %t, want %d, %t, after\n%v", withheld, ok, want, next.allowed, past)
			}
		}
	})
}

// The first Most peers each have their own limit, further peers share one, and the table stays small.
func TestPeersBeyondMostShareOneLimit(t *testing.T) {
	var l Lines[string]
	now := time.Unix(0, 0)
	peer := func(i int) string { return fmt.Sprint("10.0.0.", i) }
	lines := func() (n int) {
		for i := range 2 * Most {
			if _, ok := l.May("refused", peer(i), now); ok {
				n++
			}
		}
		return n
	}
	if got := lines(); got != Most+1 {
		t.Errorf("lines = %d for %d peers, want Most+1", got, 2*Most)
	}
	if got := lines(); got != 0 {
		t.Errorf("lines on immediate repeat = %d, want 0", got)
	}
	if _, ok := l.May("something else", "", now); !ok {
		t.Error("a different message was suppressed")
	}
	if _, ok := l.May("something else", peer(0), now); ok {
		t.Error("an untracked peer did not share the common limit")
	}
	if len(l.entries) != Most+2 {
		t.Errorf("entries = %d, want Most+2", len(l.entries))
	}
	now = now.Add(Pause)
	if withheld, ok := l.May("refused", peer(0), now); !ok || withheld != 1 {
		t.Errorf("tracked peer after Pause: ok = %t, withheld = %d, want true, 1", ok, withheld)
	}
	if withheld, ok := l.May("refused", peer(2*Most), now); !ok || withheld != 0 {
		t.Errorf("newly tracked peer: ok = %t, withheld = %d, want true, 0", ok, withheld)
	}
	if withheld, ok := l.May("refused", "", now); !ok || withheld != 2*Most-1 {
		t.Errorf("untracked peers: ok = %t, withheld = %d, want true, 2*Most-1", ok, withheld)
	}
}
