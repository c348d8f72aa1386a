package failed

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"
)

// dirWith returns a directory as a restart finds it, and its only file.
func dirWith(t *testing.T, content string) (*Dir, File) {
	spool := t.TempDir()
	path := In(spool).Path("a", "s")
	d := In(spool)
	err := errors.Join(In(spool).Append(path, []byte(content)), os.WriteFile(path+".tmp", newline, 0o600), d.Load())
	if err != nil {
		t.Fatal(err)
	}
	return d, d.Files()[0]
}

func wantContent(t *testing.T, f File, want string) {
	t.Helper()
	if got, _ := os.ReadFile(f.Path); string(got) != want {
		t.Errorf("the file has %q, want %q", got, want)
	}
}

func TestLoadDeletesAnUnfinishedRewrite(t *testing.T) {
	_, f := dirWith(t, "1\n")
	wantContent(t, f, "1\n")
	if _, err := os.Stat(f.Path + ".tmp"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat = %v", err)
	}
}

func TestTakeKeepsALineThatIsAppendedMeanwhile(t *testing.T) {
	for _, content := range []string{"1\n", "1", "1\n[torn"} {
		d, f := dirWith(t, content)
		err := d.Take(t.Context(), f.id, func(*Reader) (Taken, error) {
			return Taken{1, f.intact}, d.Append(f.Path, []byte("2\n"))
		})
		wantContent(t, f, "2\n")
		d.Measure()
		if now := d.Files()[0]; err != nil || now.Events != 1 || now.Span() != (Span{f.id, 2, 4}) {
			t.Errorf("%q: %+v, %v", content, now, err)
		}
	}
}

func TestTakeDeletesAFileWithOnlyATornLine(t *testing.T) {
	d, f := dirWith(t, "[torn")
	err := d.Take(t.Context(), f.id, func(*Reader) (Taken, error) { return Taken{}, nil })
	if err != nil || len(d.Files()) > 0 {
		t.Errorf("Take = %v, which leaves %v", err, d.Files())
	}
	wantContent(t, f, "")
}

func TestTakeDeletesNothingAfterAnErrorOrAnEdit(t *testing.T) {
	d, f := dirWith(t, "1\n")
	err := d.Take(t.Context(), f.id, func(*Reader) (Taken, error) { return Taken{1, 2}, os.ErrClosed })
	if !errors.Is(err, os.ErrClosed) {
		t.Errorf("after an error: %v", err)
	}
	wantContent(t, f, "1\n")
	err = d.Take(t.Context(), f.id, func(*Reader) (Taken, error) {
		return Taken{1, 2}, errors.Join(os.WriteFile(f.Path, []byte("2\n"), 0o600), os.Chtimes(f.Path, time.Time{}, time.Unix(1, 0)))
	})
	if !errors.Is(err, ErrGone) {
		t.Errorf("after an edit: %v", err)
	}
	wantContent(t, f, "2\n")
}

func TestTakeWaitsForAMove(t *testing.T) {
	d, f := dirWith(t, "1\n")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := d.Move(func(string, []byte) error {
		return d.Take(ctx, f.id, func(*Reader) (Taken, error) { return Taken{}, nil })
	})
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Move = %v", err)
	}
}

func TestStaleIDDoesNotSelectANewFileOfTheSameName(t *testing.T) {
	d := In(t.TempDir())
	path := d.Path("a", "s")
	takeFirst := func(*Reader) (Taken, error) { return Taken{1, 2}, nil }
	err := d.Append(path, []byte("1\n"))
	if err != nil {
		t.Fatal(err)
	}
	old := d.Files()[0]
	err = errors.Join(d.Take(t.Context(), old.id, takeFirst), d.Append(path, []byte("2\n")))
	if err != nil {
		t.Fatal(err)
	}
	err = d.Take(t.Context(), old.id, takeFirst)
	if !errors.Is(err, ErrGone) {
		t.Errorf("Take = %v, want ErrGone", err)
	}
	wantContent(t, old, "2\n")
}

func TestPositionsSurviveATakeAndMustLieInTheFile(t *testing.T) {
	d, f := dirWith(t, "1\n22\n33\n[torn")
	err := d.Take(t.Context(), f.id, func(*Reader) (Taken, error) { return Taken{1, 2}, nil })
	if err != nil {
		t.Fatal(err)
	}
	wantContent(t, f, "22\n33\n")
	r, err := d.Open(f.id)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for _, c := range []struct {
		from, to int64
		want     string
		err      error
	}{{2, 8, "22\n33\n", nil}, {5, 7, "33", nil}, {5, 5, "", nil}, {1, 8, "", ErrGone}, {2, 9, "", ErrGone}, {5, 4, "", ErrGone}} {
		if got, err := r.Bytes(c.from, c.to); string(got) != c.want || !errors.Is(err, c.err) {
			t.Errorf("Bytes = %q, %v, want %+v", got, err, c)
		}
	}
	for position, want := range map[int64]int64{2: 2, 4: 2, 5: 5, 7: 5} {
		if _, start, err := r.LinesAround(position); start != want || err != nil {
			t.Errorf("the line around %d starts at %d, want %d; %v", position, start, want, err)
		}
	}
}

func TestUnterminatedLineSurvivesATakeAndGetsOneNewline(t *testing.T) {
	d, f := dirWith(t, "1\n2")
	err := d.Take(t.Context(), f.id, func(*Reader) (Taken, error) { return Taken{1, 2}, nil })
	err = errors.Join(err, d.Append(f.Path, []byte("3\n")), d.Append(f.Path, []byte("4\n")))
	if err != nil {
		t.Fatal(err)
	}
	wantContent(t, f, "2\n3\n4\n")
}
