package failed

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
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
	add := func() error { return from.Append(from.Path("a", "s"), line) }
	add()
	add()
	take := func(name string, lines []byte) error { return to.Append(to.Named("../"+name), lines) }
	if n, err := from.Move(func(string, []byte) error { return os.ErrClosed }); n != 0 || err == nil {
		t.Errorf("without a taker: Move = %d, %v", n, err)
	}
	takeAndAdd := func(name string, lines []byte) error { return errors.Join(take(name, lines), add()) }
	if n, err := from.Move(takeAndAdd); n != 2 || err == nil {
		t.Errorf("while the file grows: Move = %d, %v", n, err)
	}
	n, err := from.Move(take)
	got, _ := os.ReadFile(to.Path("a", "s"))
	if n != 1 || string(got) != strings.Repeat(string(line), 3) || to.Files()[0].Events != 3 || from.Measure() != 0 {
		t.Errorf("Move = %d, %v; the taker has %v", n, err, to.Files())
	}
}

func TestMoveContinuesBehindTheSentLinesUnlessTheyWereEdited(t *testing.T) {
	first, second := strings.Repeat("1", pieceBytes)+"\n", "2\n"
	for _, c := range []struct {
		edited, rest string
		moved        int
	}{{first + second, second, 1}, {second + first, second + first, 0}} {
		spool := t.TempDir()
		d := In(spool)
		path := d.Path("a", "s")
		d.Append(path, []byte(first+second))
		moved, err := d.Move(func(_ string, lines []byte) error {
			if string(lines) == first {
				return nil
			}
			os.WriteFile(path, []byte(c.edited), 0o600)
			return os.ErrClosed
		})
		if moved != c.moved || !errors.Is(err, os.ErrClosed) || d.Files()[0].Events != 2-c.moved {
			t.Errorf("Move = %d, %v, which leaves %v", moved, err, d.Files())
		}
		restarted, rest := In(spool), ""
		restarted.Load()
		_, err = restarted.Move(func(_ string, lines []byte) error {
			rest += string(lines)
			return nil
		})
		if rest != c.rest || err != nil {
			t.Errorf("the second Move sent %d bytes, want %d: %v", len(rest), len(c.rest), err)
		}
	}
}

func TestFileIsForTheReceiverOfItsFirstLine(t *testing.T) {
	spool := t.TempDir()
	running, restarted := In(spool), In(spool)
	path := running.Path("a", "s")
	err := errors.Join(
		running.Append(path, []byte(`{"topic":"a","subscriber":"s"}`+"\n")),
		running.Append(path, []byte("{}\n")),
		restarted.Load())
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range []*Dir{running, restarted} {
		if got := d.Files()[0].For; got != (Addressee{Topic: "a", Subscriber: "s"}) {
			t.Errorf("got %+v", got)
		}
	}
}

func TestFrequentMeasurementsCountAppendsAtOnceAndDeletionsSoon(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := In(t.TempDir())
		d.MeasureIfDue()
		for _, receiver := range []string{"x", "x", "y"} {
			if err := d.Append(d.Path("a", receiver), []byte("{}\n")); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Remove(d.Path("a", "x")); err != nil {
			t.Fatal(err)
		}

		if got := d.MeasureIfDue(); got != 9 {
			t.Errorf("at once: %d bytes, want 9", got)
		}
		time.Sleep(measureEvery)
		if got := d.MeasureIfDue(); got != 3 || d.Bytes() != 3 {
			t.Errorf("later: %d and %d bytes, want 3", got, d.Bytes())
		}
	})
}
