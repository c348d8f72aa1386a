package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// macroSlice needs cluster version 13.
const macroSlice = "#define LIST(T, N) sequence<T> N;\nmodule M { LIST(int, Ints) interface I { void f(Ints all); } }\n"

// writeValues stops a node that holds latest values. Its log also has Slice with a macro, and a destroy that was refused for
// its scope. The fixture has a backup and an export too.
func (r release) writeValues(t *testing.T) {
	n := r.startNode(t)
	n.Must("create", "S", "kept")
	n.Must("policy", "set", "S", "--latest")
	for _, value := range []string{"a-old", "b-last", "a-last"} {
		n.Must("pub", "S", value, "--context", "floe.key="+value[:1])
	}

	definitions := filepath.Join(t.TempDir(), "Macro.ice")
	harness.WriteFile(t, definitions, macroSlice)
	n.Must("slice", "load", definitions)

	const emptyScope = "0"
	err := n.Client(floetest.Patience).Within(emptyScope).Destroy(t.Context(), "kept", false)
	if refusal, _ := err.(*api.Error); refusal == nil || refusal.Kind != api.Changed {
		t.Fatalf("the destroy got %v", err)
	}

	backup := filepath.Join(t.TempDir(), "backup")
	r.run(t, "backup", "--addr", n.HTTP(), backup)
	files := map[string]string{"backup": harness.ReadFile(t, backup)}
	for name, text := range exportOf(t, n) {
		files["export/"+name] = text
	}
	n.Stop()
	pack(t, r.file("values.tar.gz"), files, n)
}

func TestReleaseKeepsLatestValuesAndTheirPolicy(t *testing.T) {
	forEachFixture(t, "values.tar.gz", func(t *testing.T, archive string) {
		n, dir := startUnpacked(t, archive)
		values := n.Must("sub", "S", "--count", "2")
		if !strings.Contains(values, "a-last") || !strings.Contains(values, "b-last") {
			t.Errorf("got the values:\n%s", values)
		}

		restored := floetest.StartNode(t, "n1")
		restored.Must("restore", "--take-over", filepath.Join(dir, "backup"))
		for source, n := range map[string]*floetest.Node{"data": n, "backup": restored} {
			if diff := cmp.Diff(exportedLines(t, filepath.Join(dir, "export")), exportOf(t, n)); diff != "" {
				t.Errorf("export from the %s (-want +got):\n%s", source, diff)
			}
			n.Must("pub", "kept", "--args", "--op", "f", `{"all": [1]}`)
		}
	})
}
