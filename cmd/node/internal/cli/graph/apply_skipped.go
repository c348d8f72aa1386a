package graph

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/server"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/textfile"
)

var (
	// neverInput matches the names of documentation, hidden files and backups, whose commands are not meant to apply.
	neverInput = regexp.MustCompile(`(?i)^(readme.*|licen[cs]e(\.txt)?|copying|\..*|.*~|.*\.(txt|rt)~.*|#.*#|.*\.(md|orig|rej|bak|backup|old|save|swp|tmp))$`)
	// graphCommand matches a command that a line of prose can resemble.
	graphCommand = regexp.MustCompile(commandStart + `(?:create|link)[ \t]+[^\s=]`)
	// otherCommand matches the start of any other command, or of a route table.
	otherCommand = regexp.MustCompile(commandStart + `(clusters[ \t]+(add|none)\b|policy[ \t]+(set|none)\b|` +
		`group[ \t]+(add|none)\b|access[ \t]+(grant|default)\b|keep[ \t]+(costs|tokens)\b|(newrt|updatert|meid_map)[ \t]*\|)`)
	// rmrCommand matches the start of a command that sets the relay or RMR listeners.
	rmrCommand = regexp.MustCompile(commandStart + `routes[ \t]+(relay[ \t]+(on|off)|listeners[ \t]+(add|none))\b`)
	nameWord   = regexp.MustCompile(`[^\s"'\\/;,]+`)
)

const commandStart = `(?m)(?:^|;|\r|\*/)[ \t]*`

// searchedBytes is how much of a skipped file is searched for a command.
const searchedBytes = 1 << 20

// checkNothingSkipped returns an error if a directory among args holds commands outside the files that were read.
// Pruning would remove what those commands describe. planned returns the changes of the apply.
func checkNothingSkipped(args []string, read []api.File, planned func() ([]api.Change, error)) error {
	skipped := skippedInput{visitedPaths: visitedPaths{}, mentions: map[string]string{}}
	for _, f := range read {
		_, _ = skipped.add(f.Name) // standard input has no path
		skipped.prunesRMR = skipped.prunesRMR || rmrCommand.MatchString(f.Content())
		skipped.prunesSlice = skipped.prunesSlice || sliceCommand.MatchString(f.Content())
	}
	for _, arg := range args {
		if info, err := os.Stat(arg); arg == "-" || err != nil || !info.IsDir() {
			continue
		}
		if err := skipped.search(arg); err != nil {
			return errSkipped(err)
		}
	}
	if len(skipped.mentions) == 0 {
		return nil
	}
	changes, err := planned()
	for _, c := range changes {
		if path := skipped.mentions[nameWord.FindString(c.From)]; path != "" && (c.Op == "destroy" || c.Op == "unlink") {
			return errSkipped(fmt.Errorf("%s has commands, and names the topic %q", path, c.From))
		}
	}
	return err
}

func errSkipped(reason error) error {
	return fmt.Errorf("cannot prune after skipping input: %w; nothing was changed. "+
		"Name it as an argument, move it away, or give --allow-skipped", reason)
}

// plannedChanges returns what req would change in the graph. It leaves the errors of a dry run to that run.
func plannedChanges(ctx context.Context, s *command.Session, req api.ApplyFiles) ([]api.Change, error) {
	dryRun := req
	dryRun.Check = true
	applied, err := s.Client.ApplyFiles(ctx, dryRun)
	if req.Check {
		err = nil
	}
	return applied.Changes, err
}

// skippedInput is the state of a search for commands that are not applied.
type skippedInput struct {
	visitedPaths
	// mentions gives a file for each word of the files that have a create or link command but do not parse. Such a file
	// may be prose or a script with a mistake, and matters only if it names what the prune would remove.
	mentions map[string]string
	// prunesRMR is set if the applied files have the relay or listeners. Otherwise a skipped file of such commands, such as a
	// script for floe admin, is in no danger.
	prunesRMR bool
	// prunesSlice is the same for the Slice definitions.
	prunesSlice bool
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
func (v skippedInput) search(path string) error {
	isNew, err := v.add(path)
	if !isNew {
		return err
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return err
	case info.Mode().IsRegular():
		return v.checkNoCommands(path)
	case !info.IsDir():
		return nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if neverInput.MatchString(e.Name()) || isSliceFile(e.Name()) {
			continue
		}
		if err := v.search(filepath.Join(path, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// checkNoCommands returns an error if a file certainly holds commands, and otherwise notes its mentions.
func (v skippedInput) checkNoCommands(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r := textfile.NewReader(f)
	head, err := io.ReadAll(io.LimitReader(r, searchedBytes))
	hasOther := otherCommand.Match(head) || v.prunesRMR && rmrCommand.Match(head) || v.prunesSlice && sliceCommand.Match(head)
	if err != nil || !graphCommand.Match(head) && !hasOther {
		return err
	}
	rest, err := io.ReadAll(io.LimitReader(r, server.RoutesLimit))
	if err != nil {
		return err
	}
	file := api.NewFile(path, string(head)+string(rest))
	if _, invalid := http.CheckFiles(api.ApplyFiles{Files: []api.File{file}}); invalid == nil || hasOther {
		return fmt.Errorf("%s holds commands", path)
	}
	for _, word := range nameWord.FindAllString(file.Content(), -1) {
		v.mentions[word] = path
	}
	return nil
}
