package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

// writeSettings saves the same state twice: only in the log, and also in a snapshot.
func (r release) writeSettings(t *testing.T) {
	t.Run("log", func(t *testing.T) { r.writeSettingsAs(t, "log") })
	t.Run("snapshot", func(t *testing.T) {
		r.writeSettingsAs(t, "snapshot", "--snapshot-threshold", "1", "--snapshot-interval", "200ms")
	})
}

// writeSettingsAs kills a node with Slice definitions, a policy without a limit, the relay, an RMR listener, a converted
// link, and a token with a retired, a former and a current secret. The fixture also has a backup and an export.
func (r release) writeSettingsAs(t *testing.T, kind string, flags ...string) {
	far := startFar(t, r.program(t))
	n := floetest.NewNode(t, "n1", flags...)
	n.Program = r.program(t)
	n.Start()
	n.WaitReady()
	n.Must("create", "A")
	n.Must("policy", "set", "B", "--durable")
	definitions := filepath.Join(t.TempDir(), "Weather.ice")
	harness.WriteFile(t, definitions, weatherSlice)
	n.Must("slice", "load", definitions, "--interface", "A=Demo::Weather")
	n.Must("apply", "--take-over", harness.TempFile(t, "routes relay on --mtype 7\nroutes listeners add "+refusingHost+"\n"))
	n.Must("link", "A", "IceStorm/News", "5", "--at", "tcp -h "+farHost+" -p 10000")
	n.Must("clusters", "add", "far", far.Peer())
	n.Must("link", "A", "far/News", "--replace")

	files := map[string]string{}
	useSecret := func(name string, args ...string) {
		files[name+".token"] = n.Must(args...)
		n.TokenFile = harness.TempFile(t, files[name+".token"])
	}
	useSecret("retired", "token", "add", "root", "--role", "cluster")
	useSecret("former", "token", "renew", "root")
	n.Must("token", "retire", "root", "--yes")
	useSecret("root", "token", "renew", "root")

	backup := filepath.Join(t.TempDir(), "backup")
	r.run(t, "backup", "--addr", n.HTTP(), "--token-file", n.TokenFile, backup)
	files["backup"] = harness.ReadFile(t, backup)
	for name, text := range exportOf(t, n) {
		files["export/"+name] = text
	}
	if index := n.MustStatus().AppliedIndex; kind == "snapshot" {
		waitUntil(t, "snapshot", func() bool { return snapshotIndex(n) >= index })
	}
	n.Kill()
	pack(t, r.file(kind+".settings.tar.gz"), files, n)
}

// exportOf returns the files of a node's export by name, without their comments.
func exportOf(t *testing.T, n *floetest.Node) map[string]string {
	t.Helper()
	dir := t.TempDir()
	n.Must("export", dir)
	return exportedLines(t, dir)
}

func TestReleaseKeepsDefinitionsSecretsAndConvertedLinks(t *testing.T) {
	forEachFixture(t, "settings.tar.gz", func(t *testing.T, archive string) {
		n, dir := startUnpacked(t, archive)
		restored := floetest.StartNode(t, "n1")
		restored.Must("restore", "--take-over", filepath.Join(dir, "backup"))

		for source, n := range map[string]*floetest.Node{"data": n, "backup": restored} {
			n.TokenFile = filepath.Join(dir, "former.token")
			if diff := cmp.Diff(exportedLines(t, filepath.Join(dir, "export")), exportOf(t, n)); diff != "" {
				t.Errorf("export from the %s (-want +got):\n%s", source, diff)
			}

			n.TokenFile = filepath.Join(dir, "root.token")
			n.Must("pub", "A", "--args", "--op", "report", `{"sensor": "s1", "temperature": 20.5}`)

			n.TokenFile = filepath.Join(dir, "retired.token")
			if o := n.Floe("topics"); !strings.Contains(fmt.Sprint(o), "token") || o.Exit == 0 {
				t.Errorf("the retired secret, from the %s: want a refusal, got %v", source, o)
			}
		}
	})
}
