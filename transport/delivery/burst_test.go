package delivery

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// flushCounts is a Flusher that counts its calls.
type flushCounts struct{ Flushed, Woken int }

func (c *flushCounts) Flush() { c.Flushed++ }
func (c *flushCounts) Wake()  { c.Woken++ }

func TestBurstWakesConnectionsOnlyIfBusyWithMany(t *testing.T) {
	var b Burst // shared, because no case may affect the next
	for _, tt := range []struct {
		name        string
		busy        bool
		connections int
		want        flushCounts
	}{
		{"busy with many", true, 100, flushCounts{Flushed: 16, Woken: 84}},
		{"busy with few", true, 16, flushCounts{Flushed: 16}},
		{"not busy with many", false, 100, flushCounts{Flushed: 100}},
	} {
		var got flushCounts
		b.SetBusy(tt.busy)
		for range tt.connections {
			b.Later(&got)
		}
		b.Flush()

		if d := cmp.Diff(tt.want, got); d != "" {
			t.Errorf("%s:\n%s", tt.name, d)
		}
	}
}
