package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/datadir"
	"floe/cluster/helddir"
)

// spoolsFile lists, one to a line, the spool directories that --spool-dir has given a node outside its data directory.
const spoolsFile = "spool-dirs"

// The entries of a spool that list its backlogs, and hold its failed events.
const (
	manifestEntry = "manifest"
	failedEntry   = "failed"
)

// formerSpools are the spool directories that a node has used before, and that may still hold backlogs or failed events.
type formerSpools []string

// findFormerSpools records the current spool directory of a node, and returns the others that hold events.
func findFormerSpools(data, current string) (formerSpools, error) {
	path, inData := filepath.Join(data, spoolsFile), filepath.Join(data, datadir.Spool)
	known, err := recordedSpools(data)
	if err != nil {
		return nil, err
	}
	absolute, err := filepath.Abs(current)
	if err == nil && current != inData && !slices.Contains(known, absolute) {
		err = appendLine(path, absolute)
	}
	return slices.DeleteFunc(append(known, inData), func(dir string) bool {
		return !holdsEvents(dir) || sameDir(dir, current)
	}), err
}

// recordedSpools returns the directories in spoolsFile.
func recordedSpools(data string) ([]string, error) {
	text, err := os.ReadFile(filepath.Join(data, spoolsFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }), nil
}

func sameDir(a, b string) bool {
	first, _ := os.Stat(a) // a missing directory equals no other
	second, _ := os.Stat(b)
	return os.SameFile(first, second)
}

// SpoolsWithBacklogs returns the spool directories in which a stopped node has left queued or failed events.
func SpoolsWithBacklogs(data string) []string {
	inData := filepath.Join(data, datadir.Spool)
	dirs, _ := findFormerSpools(data, inData) // the list of other directories is kept only as well as possible
	if holdsEvents(inData) {
		dirs = append(dirs, inData)
	}
	return dirs
}

func appendLine(path, line string) error {
	f, err := helddir.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, line)
	return errors.Join(err, f.Sync(), f.Close())
}

func holdsEvents(spool string) bool { return holdsBacklogs(spool) || holdsFailedEvents(spool) }

func failedDir(spool string) string { return filepath.Join(spool, failedEntry) }

func holdsFailedEvents(spool string) bool {
	files, _ := os.ReadDir(failedDir(spool)) // most spools have no such directory
	return slices.ContainsFunc(files, func(file fs.DirEntry) bool {
		info, err := file.Info()
		return err == nil && info.Size() > 0 && filepath.Ext(file.Name()) == ".jsonl"
	})
}

func holdsBacklogs(spool string) bool {
	_, err := os.Stat(filepath.Join(spool, manifestEntry))
	return err == nil
}

func (dirs formerSpools) problems() (problems []string) {
	for _, dir := range dirs {
		if holdsBacklogs(dir) {
			problems = append(problems, fmt.Sprintf("backlogs in %s are not delivered, because --spool-dir has changed; "+
				"run the node with --spool-dir %s until they have drained, or delete them", dir, shellescape.Quote(filepath.Dir(dir))))
		}
		if holdsFailedEvents(dir) {
			problems = append(problems, fmt.Sprintf("failed events in %s are not listed, because --spool-dir has changed; "+
				"deliver each file with floe pub --replay FILE --speed max, and then delete it", failedDir(dir)))
		}
	}
	return problems
}
