package graph

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"floe/cmd/node/internal/cli/backup"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/outfile"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

func exportCommand() *command.Spec {
	return &command.Spec{Name: "export", Args: "[DIR]", Max: 1, HasStale: true, Slow: true,
		Short: "write the configuration as text files for floe apply",
		Long: `Write the graph, federated clusters, routes, MEIDs, the relay, RMR listeners,
policies, queue groups, Slice definitions and grants as sorted text files, replacing
those of an earlier export. If one of them holds commands of another kind, nothing is
written. The files hold no secrets, subscriptions or derived routes. The grants need
the role cluster.` + backup.IceStormExportHelp,
		Flags:   backup.AddIceStormExportFlags,
		Example: "floe export config\nfloe export --icestorm back.export",
		Run:     runExport}
}

func runExport(ctx context.Context, s *command.Session, c *command.Call) error {
	switch toIceStorm := c.Text("icestorm") != ""; {
	case toIceStorm == (len(c.Args) > 0):
		return command.Usagef("`export' needs either DIR or --icestorm FILE")
	case toIceStorm:
		return backup.ExportIceStorm(ctx, s, c)
	case c.Text("manager-at") != "" || c.Text("publish-at") != "":
		return command.Usagef("--manager-at and --publish-at need --icestorm")
	case c.Text("data") != "":
		return command.Usagef("--data needs --icestorm")
	}
	return exportFiles(ctx, s, c.Args[0])
}

// graphParts returns the names of the files in which an earlier export's graph continues. Each follows one that was
// full, so other files with such names are the user's own.
func graphParts(dir string) (names []string) {
	const full = 512 << 10 // half of what an export writes, because lines may have been deleted since
	for name := "graph.txt"; ; names = append(names, name) {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Size() < full {
			return names
		}
		name = fmt.Sprintf("graph_%03d.txt", len(names)+2)
	}
}

func exportFiles(ctx context.Context, s *command.Session, dir string) error {
	export, err := s.Client.Export(ctx)
	if err != nil {
		return err
	}
	s.Meter.Stop()
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	old, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	export.Files = append(export.Files, export.Slice...)
	total := len(export.Files)
	definitions, err := newSliceExport(s, dir, export.Files)
	if err != nil {
		return err
	}
	export.Files = slices.DeleteFunc(export.Files, func(f api.File) bool { return isSliceFile(f.Name) })

	parts := graphParts(dir)
	replacements := slices.Clone(export.Files)
	for _, name := range parts {
		replacements = append(replacements, api.NewFile(name, ""))
	}
	for _, f := range replacements {
		if err := checkReplaceable(s, filepath.Join(dir, filepath.Base(f.Name)), f.Content()); err != nil {
			return err
		}
	}

	if err := definitions.write(); err != nil {
		return err
	}
	for _, f := range export.Files {
		if err := writeExported(filepath.Join(dir, filepath.Base(f.Name)), f.Content()); err != nil {
			return err
		}
	}
	for _, e := range old {
		written := slices.ContainsFunc(export.Files, func(f api.File) bool { return f.Name == e.Name() })
		switch path := filepath.Join(dir, e.Name()); {
		case written:
		case slices.Contains(parts, e.Name()):
			if err := os.Remove(path); err != nil {
				return err
			}
		case isApplied(e.Name()):
			console.Fprintf(s.Err, "warning: kept %s, which is not part of this export; apply reads it too\n", path)
		}
	}
	s.PrintWarnings(export.Warnings)
	s.Linef("wrote %s to %s, at index %d", api.Plural(total, "file"), dir, export.Index)
	return nil
}

// checkReplaceable returns an error if the file at path holds commands of another kind than its replacement. No export
// has written those, so the file is the user's own.
func checkReplaceable(s *command.Session, path, replacement string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil // there is no content to lose
	}
	old, err := s.ReadFile(path, server.RoutesLimit)
	if err != nil {
		return err
	}

	exported, _ := kindsIn(replacement) // a node exports valid files
	if len(exported) == 0 {             // only a graph can be empty
		exported = []string{graphKind}
	}
	found, invalid := kindsIn(old)
	isForeign := func(kind string) bool { return !slices.Contains(exported, kind) }
	if invalid != nil || slices.ContainsFunc(found, isForeign) {
		return fmt.Errorf("%s holds more than the %s that an export writes there; nothing was written. "+
			"Rename that file, or export to another directory", path, exported[0])
	}
	return nil
}

const graphKind = "topics and links"

// kindsIn returns the kinds of the commands in a file, in human-readable form.
func kindsIn(text string) (kinds []string, err error) {
	if script.IsRouteFile(text) {
		return []string{"RMR records"}, nil
	}
	commands, err := script.All(text)
	for _, c := range commands {
		kinds = append(kinds, kindOf(c.Texts()))
	}
	return slices.Compact(kinds), err
}

func kindOf(words []string) string {
	switch {
	case words[0] == "create", words[0] == "link":
		return graphKind
	case words[0] == "routes" && len(words) > 1 && (words[1] == "relay" || words[1] == "listeners"):
		return "relay and RMR listeners"
	case words[0] == "keep" && len(words) > 1 && words[1] == "tokens":
		return "access commands"
	}
	return words[0] + " commands"
}

// writeExported replaces a file atomically. It keeps the file's permissions; a new file gets those of its directory.
// If path is a symbolic link, it replaces or creates the target.
func writeExported(path, content string) error {
	if _, err := os.Readlink(path); err == nil {
		target, err := filepath.EvalSymlinks(path)
		if err != nil { // there is no file to replace
			return os.WriteFile(path, []byte(content), 0o600)
		}
		path = target
	}
	like, err := os.Stat(path)
	if err != nil {
		like, err = os.Stat(filepath.Dir(path))
	}
	if err == nil {
		err = outfile.Replace(path, func(w io.Writer) error {
			_, err := io.WriteString(w, content)
			return err
		})
	}
	if err != nil {
		return err
	}
	return os.Chmod(path, like.Mode()&0o664)
}
