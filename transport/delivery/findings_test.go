package delivery

import (
	"os"
	"testing"

	"floe/cluster/finding"
)

func TestSetAsideSpoolFilesAreStrandedUntilTheirDirectoryIsGone(t *testing.T) {
	h := New(Config{Cluster: newGroup(), Opener: discard{}})
	dir := t.TempDir()
	h.budget.health.noteSetAside([]string{dir})
	if got := h.Findings(); !got.Has(finding.EventsStranded) {
		t.Errorf("got %q, want stranded events", got)
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if got := h.Findings(); len(got) > 0 {
		t.Errorf("without the directory: %q", got)
	}
}
