package server

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestBacklogsInAFormerSpoolDirectoryAreAProblemUntilTheyAreGone(t *testing.T) {
	data, first, second := t.TempDir(), t.TempDir(), t.TempDir()
	inData := filepath.Join(data, "spool")
	var former formerSpools
	for _, start := range [][]string{{inData}, {first, inData}, {first, inData}, {second, first, inData}, {inData, first, second}} {
		var err error
		former, err = findFormerSpools(data, start[0])
		if err != nil || !slices.Equal(former, start[1:]) || len(former.problems()) != len(former) {
			t.Fatalf("with %s: %q, %v; want %q", start[0], former, err, start[1:])
		}
		os.MkdirAll(start[0], 0o700)
		os.WriteFile(filepath.Join(start[0], "manifest"), nil, 0o600)
	}
	os.RemoveAll(first)
	if p := former.problems(); len(p) != 1 {
		t.Errorf("problems: %q", p)
	}
}

func TestOnlyFilesWithFailedEventsMakeADrainedFormerSpoolAProblem(t *testing.T) {
	for _, test := range []struct {
		file, content string
		want          int
	}{
		{file: "a.jsonl", content: "{}\n", want: 1},
		{file: "emptied.jsonl"},
		{file: "a.jsonl.tmp", content: "{}\n"},
	} {
		data := t.TempDir()
		failed := filepath.Join(data, "spool", "failed")
		os.MkdirAll(failed, 0o700)
		os.WriteFile(filepath.Join(failed, test.file), []byte(test.content), 0o600)

		former, err := findFormerSpools(data, t.TempDir())
		if got := former.problems(); err != nil || len(got) != test.want {
			t.Errorf("%s: the problems are %q (%v), want %d", test.file, got, err, test.want)
		}
		if got := SpoolsWithBacklogs(data); len(got) != test.want {
			t.Errorf("%s: the spools with events are %q, want %d", test.file, got, test.want)
		}
	}
}
