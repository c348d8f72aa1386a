package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"floe/cmd/node/internal/server"
	"floe/cmd/node/internal/textfile"
	"floe/transport/http"
	"floe/transport/http/api"
)

var (
	// neverInput matches the names of documentation, hidden files and backups, whose commands are not meant to apply.
	neverInput = regexp.MustCompile(`(?i)^(readme.*|licen[cs]e(\.txt)?|copying|\..*|.*~.*|#.*#|.*\.(md|orig|rej|bak|backup|old|save|swp|tmp))$`)
	// commandStart matches the start of a command or a route table. A file without one need not be parsed.
	commandStart = regexp.MustCompile(`(?m)(^|;|\r|\*/)[ \t]*((create|link)[ \t]+[^\s=]|clusters[ \t]+(add|none)\b|` +
		`policy[ \t]+(set|none)\b|access[ \t]+(grant|default)\b|(newrt|updatert|meid_map)[ \t]*\|)`)
	// leadingComments matches what may precede a file's first command, also by mistake.
	leadingComments = regexp.MustCompile(`^(\s+|(#|//)[^\r\n]*|/\*(?s:.*?)\*/)*`)
)

// searchedBytes is how much of a skipped file is searched for a command.
const searchedBytes = 1 << 20

// checkNothingSkipped returns an error if a directory among args holds commands outside the files that were read.
// Pruning would remove what those commands describe.
func checkNothingSkipped(args []string, read []api.File) error {
	visited := visitedPaths{}
	for _, f := range read {
		_, _ = visited.add(f.Name) // standard input has no path
	}
	for _, arg := range args {
		if info, err := os.Stat(arg); arg == "-" || err != nil || !info.IsDir() {
			continue
		}
		if err := visited.search(arg); err != nil {
			return fmt.Errorf("cannot prune after skipping input: %w; nothing was changed. "+
				"Name it as an argument, move it away, or give --allow-skipped", err)
		}
	}
	return nil
}

// visitedPaths is a set of absolute paths without symbolic links.
type visitedPaths map[string]bool

func (v visitedPaths) add(path string) (isNew bool, err error) {
	path, err = filepath.Abs(path)
	if err != nil {
		return false, err
	}
	path, err = filepath.EvalSymlinks(path)
	if err != nil || v[path] {
		return false, err
	}
	v[path] = true
	return true, nil
}

// search returns an error for the first unvisited file at or below path that holds commands or cannot be read.
func (v visitedPaths) search(path string) error {
	isNew, err := v.add(path)
	if !isNew {
		return err
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return err
	case info.Mode().IsRegular():
		return checkNoCommands(path)
	case !info.IsDir():
		return nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if neverInput.MatchString(e.Name()) {
			continue
		}
		if err := v.search(filepath.Join(path, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// checkNoCommands returns an error if the whole file is a valid script or route file. A *.txt or *.rt file need only
// begin as one, because a mistake in it is no reason to remove what it describes.
func checkNoCommands(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r := textfile.NewReader(f)
	head, err := io.ReadAll(io.LimitReader(r, searchedBytes))
	if err != nil || !commandStart.Match(head) {
		return err
	}
	first := commandStart.FindIndex(head[len(leadingComments.Find(head)):])
	if first != nil && first[0] == 0 && isApplied(filepath.Base(path)) {
		return fmt.Errorf("%s holds commands", path)
	}
	rest, err := io.ReadAll(io.LimitReader(r, server.RoutesLimit))
	if err != nil {
		return err
	}
	file := api.NewFile(path, string(head)+string(rest))
	if _, invalid := http.CheckFiles(api.ApplyFiles{Files: []api.File{file}}); invalid == nil {
		return fmt.Errorf("%s holds commands", path)
	}
	return nil
}
