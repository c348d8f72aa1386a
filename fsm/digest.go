package fsm

import (
	"slices"
	"sync"

	"floe/topics"
)

// Digest returns a digest of the topics, links, subscriptions, routes, MEIDs, tombstones, apps, grants, policies,
// Slice definitions and distribution settings. The RIC inventory contributes only through the routes derived from it. The
// cost is linear in the number of apps, policies and withdrawn endpoints, and in the size of the definitions.
func (v *View) Digest() topics.Digest { return new(Digester).Digest(v) }

func (v *View) digestWithoutApps() topics.Digest {
	d := v.Graph.Digest().Add(topics.Digest(v.Routes.union.Digest())).Add(topics.Digest(v.Routes.Gone.Digest()))
	for _, address := range v.Listeners {
		d = d.Add(topics.Hash("listener", func(w *topics.RecordWriter) { w.Text(address) }))
	}
	for _, p := range v.Policies {
		d = d.Add(topics.Hash("policy", func(w *topics.RecordWriter) { w.Text(p.String()) }))
	}
	return d.Add(v.Grants.Digest()).Add(v.Distribution.digest())
}

func hashApp(a *App) topics.Digest {
	return topics.Hash("app", func(w *topics.RecordWriter) {
		w.Text(a.Name)
		w.Text(a.Node)
		w.Text(a.Before)
		for _, n := range []uint64{a.Serial, a.Assigned, a.Acked} {
			w.Uint(n)
		}
		for _, c := range a.Control {
			w.Text(c)
		}
	})
}

func (d *Distribution) digest() topics.Digest {
	var sum topics.Digest
	add := func(kind, text string) {
		sum = sum.Add(topics.Hash(kind, func(w *topics.RecordWriter) { w.Text(text) }))
	}
	if d.Standby {
		add("standby", "")
	}
	if d.Relay.All {
		add("relay", "")
	}
	for _, mtype := range d.Relay.Except {
		sum = sum.Add(topics.Hash("except", func(w *topics.RecordWriter) { w.Uint(uint64(uint32(mtype))) }))
	}
	for _, node := range d.Out {
		add("out", node)
	}
	for _, endpoint := range d.Dead {
		add("dead", endpoint)
	}
	return sum
}

// Digester computes the digests of one view after another. It hashes only the apps and Slice definitions that differ from
// those of the last call. The zero value is ready for use, and it is safe for concurrent use.
type Digester struct {
	mu   sync.Mutex
	apps []App
	sum  topics.Digest // sum of the hashes of apps

	slice    *Slice
	sliceSum topics.Digest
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

	if g.slice != v.Slice {
		g.slice = v.Slice
		g.sliceSum = v.Slice.digest()
	}
	return g.sum.Add(g.sliceSum).Add(v.digestWithoutApps())
}

// sameHashedFields reports whether a and b agree in every field that hashApp reads.
func sameHashedFields(a, b *App) bool {
	return a.Name == b.Name && a.Node == b.Node && a.Before == b.Before &&
		a.Serial == b.Serial && a.Assigned == b.Assigned && a.Acked == b.Acked && slices.Equal(a.Control, b.Control)
}
