package command

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/outfile"
)

// Undo files in the state directory are deleted beyond this age, and beyond this total size in bytes.
const (
	undoAge   = 30 * 24 * time.Hour
	undoBytes = 1 << 30
)

// flagsToConnect returns the flags that select the cluster and the credentials, each after a space, wherever their values
// came from. Without them, a printed undo could change another cluster.
func flagsToConnect(flags *pflag.FlagSet) (text string) {
	for _, name := range []string{"addr", "token-file", "tls-ca", "tls-cert", "tls-key"} {
		if f := flags.Lookup(name); f.Changed || f.Value.String() != f.DefValue {
			text += " --" + name + " " + shellescape.Quote(f.Value.String())
		}
	}
	return text
}

// PrintUndo saves the undo file of an apply, and prints its command. Without a file it names the revert to an index, if
// there is one. That takes back more, so the command only shows the difference.
func (s *Session) PrintUndo(file string, revertTo uint64) {
	if file != "" {
		path, err := s.writeUndo([]byte(file))
		if err == nil {
			console.Fprintf(s.Err, "to undo: floe apply %s%s\n", shellescape.Quote(path), s.connectionFlags)
			return
		}
		s.Warn("warning", err)
	}
	if revertTo != 0 {
		console.Fprintf(s.Err, "a revert undoes this and all later changes; to review it: floe revert --to %d --diff%s\n",
			revertTo, s.connectionFlags)
	}
}

// saveUndo implements client.Config.SaveUndo.
func (s *Session) saveUndo(content []byte) error {
	path, err := s.writeUndo(content)
	if err != nil {
		return fmt.Errorf("nothing was changed, because %w", err)
	}
	s.Meter.Stop()
	console.Fprintf(s.Err, "saved what this change replaces, which revert cannot restore; to undo: floe apply %s%s\n",
		shellescape.Quote(path), s.connectionFlags)
	return nil
}

// writeUndo writes an undo file, and returns its path. Containers often have no home directory, or no temporary one.
func (s *Session) writeUndo(content []byte) (string, error) {
	own := s.undoDir()
	name := fmt.Sprintf("floe-%s-%.6s.undo", time.Now().UTC().Format("20060102-150405"), rand.Text())
	var failures []string
	for _, dir := range []string{own, os.TempDir(), "."} {
		if dir == "" {
			continue
		}
		path, err := filepath.Abs(filepath.Join(dir, name))
		if err == nil && dir == own {
			removeOldUndoFiles(own, undoBytes-int64(len(content)))
			err = os.MkdirAll(own, 0o700)
		}
		if err == nil {
			err = outfile.Replace(path, func(w io.Writer) error {
				_, err := w.Write(content)
				return err
			})
		}
		if err == nil {
			return path, nil
		}
		failures = append(failures, err.Error())
	}
	return "", fmt.Errorf("the undo file cannot be saved; set XDG_STATE_HOME to a writable directory: %s",
		strings.Join(failures, "; "))
}

// undoDir returns the directory for undo files, or "" if the user has no state directory.
func (s *Session) undoDir() string {
	if s.Env == nil {
		return ""
	}
	if state, _ := s.Env("XDG_STATE_HOME"); state != "" {
		return filepath.Join(state, "floe", "undo")
	}
	home, _ := s.Env("HOME")
	if _, err := os.Stat(home); err != nil {
		return ""
	}
	return filepath.Join(home, ".local", "state", "floe", "undo")
}

// removeOldUndoFiles keeps the newest files that fit in room. A failure leaves more files, and so is ignored.
func removeOldUndoFiles(dir string, room int64) {
	entries, _ := os.ReadDir(dir)
	for _, e := range slices.Backward(entries) {
		info, err := e.Info()
		if ours, _ := filepath.Match("floe-*.undo", e.Name()); err != nil || !ours {
			continue
		}
		if room -= info.Size(); room < 0 || time.Since(info.ModTime()) > undoAge {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}
