package manager

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/rmrapp"
)

// BenchmarkChange measures the time from a change until all connected apps have acknowledged it.
func BenchmarkChange(b *testing.B) {
	for _, apps := range []int{100, 1000} {
		b.Run(fmt.Sprint(apps), func(b *testing.B) {
			g := newFakeNode(b)
			g.load(b, "mse|100|-1|a:1")
			m := serve(b, g)
			fleet, err := rmrapp.StartFleet(apps, func(int) rmrapp.Config { return rmrapp.Config{RouteManager: m.address, Keep: 10} })
			if err != nil {
				b.Fatal(err)
			}
			b.Cleanup(fleet.Close)
			waitAcked(b, g, m, apps)
			n := 1
			for b.Loop() {
				n++
				g.load(b, "updatert|start", fmt.Sprintf("mse|100|-1|a:%d", 1+n%60000))
				waitAcked(b, g, m, apps)
			}
			if err := fleet.Faults(); err != nil {
				b.Error(err)
			}
		})
	}
}

// BenchmarkFullTable measures encoding a full table or MEID map.
func BenchmarkFullTable(b *testing.B) {
	for name, lines := range map[string][]string{"100000 entries": entries(100_000), "1000000 MEIDs": meids(1_000_000)} {
		b.Run(name, func(b *testing.B) {
			g := newFakeNode(b)
			loadAll(b, g, lines)
			m := New(Config{Cluster: g})
			b.Cleanup(m.stop)
			e := newSnapshot(nil, g.View(), "n1")
			b.ReportAllocs()
			for b.Loop() {
				c := m.cache.encodeTable(e, audience{}, nil)
				b.SetBytes(int64(c.size))
			}
		})
	}
}

func BenchmarkOneMEID(b *testing.B) {
	g := newFakeNode(b)
	loadAll(b, g, meids(1_000_000))
	m := New(Config{Cluster: g})
	b.Cleanup(m.stop)
	e := newSnapshot(nil, g.View(), "n1")
	g.load(b, "updatert|start", "mme_ar|o:9|gnb_5")
	next := newSnapshot(e, g.View(), "n1")
	b.ReportAllocs()
	for b.Loop() {
		d := diffSnapshots(e, next)
		if c := m.cache.encodeUpdate(e, next, &d, audience{}); len(c.texts) != 1 || c.size > 100 {
			b.Fatalf("update = %d bytes, want one message of at most 100", c.size)
		}
	}
}

func entries(n int) []string {
	var lines []string
	for i := range n {
		lines = append(lines, fmt.Sprintf("mse|%d|%d|host-%d:4560;host-%d:4560,other:4560", 100+i%1000, i/1000, i%50, i%20))
	}
	return lines
}

func meids(n int) []string {
	var lines []string
	for i := 0; i < n; i += 100 {
		var some []string
		for j := range 100 {
			some = append(some, fmt.Sprintf("gnb_%d", i+j))
		}
		lines = append(lines, fmt.Sprintf("mme_ar|o:%d|%s", 1+i/100%50, strings.Join(some, " ")))
	}
	return lines
}

// loadAll loads a table that is too large for one command.
func loadAll(b *testing.B, g *fakeNode, lines []string) {
	g.load(b)
	for some := range slices.Chunk(lines, 2000) {
		g.load(b, append([]string{"updatert|start"}, some...)...)
	}
}

// BenchmarkFirstTable measures the time from an app's start until it has applied its first table.
func BenchmarkFirstTable(b *testing.B) {
	for name, lines := range map[string][]string{"100000 entries": entries(100_000), "1000000 MEIDs": meids(1_000_000)} {
		b.Run(name, func(b *testing.B) {
			g := newFakeNode(b)
			loadAll(b, g, lines)
			m := serve(b, g)
			for b.Loop() {
				a := start(b, m.address)
				if err := a.WaitReady(testContext(b)); err != nil {
					b.Fatal(err)
				}
				a.Close()
			}
		})
	}
}
