package outfile

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestFileIsPrivateAndNeverPartial(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	broken := errors.New("broken")
	for _, step := range []struct {
		text              string
		save              func(string, func(io.Writer) error) error
		writeErr, wantErr error
		want              string
	}{
		{"failed creation", Create, broken, broken, ""},
		{"creation", Create, nil, nil, "creation"},
		{"second creation", Create, nil, fs.ErrExist, "creation"},
		{"failed replacement", Replace, broken, broken, "creation"},
		{"replacement", Replace, nil, nil, "replacement"},
	} {
		err := step.save(path, func(w io.Writer) error {
			_, err := io.WriteString(w, step.text)
			return cmp.Or(err, step.writeErr)
		})
		got, _ := os.ReadFile(path)
		if !errors.Is(err, step.wantErr) || string(got) != step.want {
			t.Errorf("%s: got %q, %v, want %q, %v", step.text, got, err, step.want, step.wantErr)
		}
		if info, err := os.Stat(path); err == nil && info.Mode().Perm() != 0o600 {
			t.Errorf("%s: mode %v", step.text, info.Mode())
		}
	}
}
