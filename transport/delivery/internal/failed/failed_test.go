package failed

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAppendAfterARestartKeepsEveryIntactLine(t *testing.T) {
	for found, want := range map[string]string{"": "{}\n", "[1]\n": "[1]\n{}\n", "[1]\n[2": "[1]\n{}\n", "[1]": "[1]\n{}\n"} {
		d := In(t.TempDir())
		path := d.Path("../a b", strings.Repeat("/", 500))
		if err := d.Append(path, []byte("0\n")); err != nil || filepath.Dir(path) != d.path {
			t.Fatal(path, err)
		}
		os.WriteFile(path, []byte(found), 0o600)
		d = In(filepath.Dir(d.path))
		if err := d.Load(); err != nil || d.Measure() != int64(len(found)) {
			t.Errorf("%q: loaded %v, %v", found, d.Files(), err)
		}
		err := d.Append(path, []byte("{}\n"))
		if got, _ := os.ReadFile(path); string(got) != want || d.Files()[0].Events != strings.Count(want, "\n") {
			t.Errorf("%q: got %q, %v, %v", found, got, d.Files(), err)
		}
		os.Remove(path)
		if d.Measure() != 0 || len(d.Files()) > 0 {
			t.Errorf("after a removal: %v", d.Files())
		}
	}
}

func TestAppendKeepsEarlierLinesAndFollowsAnEdit(t *testing.T) {
	d := In(t.TempDir())
	path := d.Path("a", "s")
	for _, start := range []string{"", "not JSON\n"} {
		os.WriteFile(path, []byte(start), 0o600)
		d.Append(path, []byte("1\n"))
		d.Append(path, []byte("2\n"))
		if got, _ := os.ReadFile(path); string(got) != start+"1\n2\n" || d.Files()[0].Events != strings.Count(string(got), "\n") {
			t.Errorf("got %q, %v", got, d.Files())
		}
	}
}
