package ice

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

func TestDurableEventsAreSalvagedWithoutAnyManifest(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 1)
	n := c.Nodes[0]
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable")
	harness.SubscribeProxy(t, n, "A", "away:tcp -h "+n.IP+" -p 9", nil)
	if r := peers.StartPublisher(t, harness.Service(n), peers.CPP, "A", "--count", "50").Result(); r.Errors != 0 {
		t.Fatalf("%+v", r)
	}
	n.Stop()
	for _, name := range []string{"manifest", "0000000000000000.events"} {
		harness.WriteFile(t, filepath.Join(n.Dir, "spool", name), "damaged")
	}
	n.Start()
	n.WaitReady()
	dirs, _ := filepath.Glob(filepath.Join(n.Dir, "spool", "set-aside-*"))
	if o := n.Floe("status", "--check"); len(dirs) != 1 || o.Exit == 0 || !strings.Contains(o.String(), dirs[0]) {
		t.Fatalf("set aside: %q; %v", dirs, o)
	}
	segments, _ := filepath.Glob(filepath.Join(dirs[0], "*[1-9].events"))
	content := []byte(harness.ReadFile(t, segments[0]))
	content[30] ^= 1 // in the first event
	if err := os.WriteFile(segments[0], content, 0o600); err != nil {
		t.Fatal(err)
	}

	o := floetest.Floe(t, "salvage", dirs[0])
	recording, _, found := strings.Cut(o.Stdout, ": 49 events")
	if !found || floetest.Floe(t, "salvage", dirs[0]).Exit != 1 {
		t.Fatalf("%v; a second run must overwrite nothing", o)
	}
	if o := n.Floe("pub", "--replay", recording); o.Exit == 0 {
		t.Errorf("a replay without a topic: %v", o)
	}
	n.Must("unsubscribe", "A", "away")
	events := collect(t, c, "A")
	n.Must("pub", "--replay", recording, "--speed", "max", "A")
	events.waitFor(t, 49)
}
