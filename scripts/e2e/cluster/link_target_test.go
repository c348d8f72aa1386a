package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

func TestLinkThroughOneAddressKeepsItsBacklogForALostTarget(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"plaintext", "TLS"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := &federated{t: t, east: floetest.NewNode(t, "e1"), west: floetest.NewNode(t, "w1")}
			var east, west []string
			if name == "TLS" {
				east, west = trustEachOther(t)
			}
			west = append(west, "--advertise", floetest.NewIP(t)) // nothing listens there
			f.east.Start(east...)
			restartWith(f.west, west...)
			f.west.Must("create", "earlier")
			f.west.Stop()
			image := filepath.Join(t.TempDir(), "image")
			if err := os.CopyFS(image, os.DirFS(f.west.Dir)); err != nil {
				t.Fatal(err)
			}
			restartWith(f.west, west...)
			f.east.WaitReady()
			f.west.Must("create", "N")
			f.east.Must("create", "A")
			f.east.Must("clusters", "add", "west", f.west.Peer())
			f.east.Must("link", "A", "west/N", "5")

			f.west.Stop()
			f.west.Dir = image
			restartWith(f.west, west...)
			f.west.Must("create", "N")
			s := f.subscribe()
			defer s.Close()
			f.east.Must("pub", "A", "kept")
			f.east.WaitStatus("the repair", func(st api.Status) bool {
				return strings.Contains(strings.Join(st.Problems, "\n"), "`floe link A west/N 5`")
			})
			f.east.Must("link", "A", "west/N", "5")
			f.expect(s, "kept")
			if out := f.east.Floe("clusters", "add", "twin", f.west.Peer()); !strings.Contains(out.Stderr, `same cluster as "west"`) {
				t.Errorf("a second name: %v", out)
			}
		})
	}
}
