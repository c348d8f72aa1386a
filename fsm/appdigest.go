package fsm

import (
	"slices"
	"sync"

	"floe/topics"
)

// Digester computes the digests of one view after another. It hashes only the apps
// that differ from those of the last call. The zero value is ready for use, and it
// is safe for concurrent use.
type Digester struct {
	mu   sync.Mutex
	apps []App
	sum  topics.Digest // sum of the hashes of apps
}

// Digest returns the same as [View.Digest].
func (g *Digester) Digest(v *View) topics.Digest {
	g.mu.Lock()
	defer g.mu.Unlock()
	for old, now := g.apps, v.Apps; len(old)+len(now) > 0; {
		switch {
		case len(old) > 0 && len(now) > 0 && sameHashedFields(&old[0], &now[0]):
			old, now = old[1:], now[1:]
		case len(now) == 0 || len(old) > 0 && old[0].Name <= now[0].Name:
			gone := hashApp(&old[0])
			g.sum, old = g.sum.Add(topics.Digest{-gone[0], -gone[1]}), old[1:]
		default:
			g.sum, now = g.sum.Add(hashApp(&now[0])), now[1:]
		}
	}
	g.apps = v.Apps
	return g.sum.Add(v.digestWithoutApps())
}

// sameHashedFields reports whether a and b agree in every field that hashApp reads.
func sameHashedFields(a, b *App) bool {
	return a.Name == b.Name && a.Node == b.Node && a.Before == b.Before &&
		a.Serial == b.Serial && a.Assigned == b.Assigned && a.Acked == b.Acked && slices.Equal(a.Control, b.Control)
}
