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

func TestMoveDeletesOnlyWhatTheOtherSideHas(t *testing.T) {
	from, to := In(t.TempDir()), In(t.TempDir())
	line := []byte(strings.Repeat("1", pieceBytes/2) + "\n")
	add := func(string, []byte) error { return from.Append(from.Path("a", "s"), line) }
	add("", nil)
	add("", nil)
	for _, send := range []func(string, []byte) error{func(string, []byte) error { return os.ErrClosed }, add} {
		if n, err := from.Move(send); n != 0 || err == nil {
			t.Errorf("Move = %d, %v", n, err)
		}
	}
	n, err := from.Move(func(name string, lines []byte) error { return to.Append(to.Named("../"+name), lines) })
	got, _ := os.ReadFile(to.Path("a", "s"))
	if n != 3 || string(got) != strings.Repeat(string(line), 3) || to.Files()[0].Events != 3 || from.Measure() != 0 {
		t.Errorf("Move = %d, %v; the taker has %v", n, err, to.Files())
	}
}
