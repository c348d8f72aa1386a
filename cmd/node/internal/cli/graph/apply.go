package graph

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/rmr"
	"floe/cmd/node/internal/server"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

func applyCommand() *command.Spec {
	return &command.Spec{Name: "apply", Args: "FILE|DIR|-...", Min: 1, Max: -1, HasJSON: true, Slow: true,
		Short: "apply graph scripts, route files or an export",
		Long: `Validate files together, and then apply each atomically. After an interruption, the
same command finishes the job. A directory stands for its *.txt and *.rt files.

A script has create, link, clusters add, policy set, group add, access grant, access
default, routes relay, routes listeners add and slice load commands. keep costs and keep
tokens leave the costs of links and the grants of tokens to others. A file that begins
with newrt, updatert or meid_map is a route file, and newrt replaces all loaded routes.
Otherwise only --prune removes what the files do not name, and only of the kinds that
they contain.

Files may be older than the cluster's state. So --prune keeps a topic that has
subscribers, and with --prune or an export, a change that widens access or cuts off a
running client needs a flag, or a yes on a terminal.

If no node can be reached, --check validates the files by themselves, and names on
standard error what only a cluster can check.`,
		Flags: func(f *pflag.FlagSet) {
			f.Bool("prune", false, "remove what the files do not name")
			f.Var(&flagvalue.Repeated{Kind: "kind"}, "only",
				"prune only this `KIND`: links, topics, groups, meids, clusters, policies, grants, relay, listeners or slice; repeatable")
			f.Var(&flagvalue.Repeated{Kind: "pattern"}, "match", "prune only the topics that match `PATTERN`, and their links and groups; repeatable")
			f.Bool("allow-empty", false, "prune even if a file has no command")
			f.Bool("allow-skipped", false, "prune even if a directory holds commands that are not applied")
			command.AddWideningFlag(f, "let the files end the access default deny, and --prune, an export or an undo file widen access")
			f.Bool("allow-loss", false, "let the files cut off running clients, clear latest values, or weaken the policy of queued durable events")
			f.Bool("take-over", false, "add RMR listeners of which this cluster serves none yet; they then get its routes")
			f.Bool("check", false, "only validate the files; also works without a node")
			command.AddPlanFlags(f)
			f.Bool("exit-code", false, "with --diff, exit 1 if the cluster differs from the files")
			f.Bool("detailed-exit-code", false, "like --exit-code, but exit 7, which no error does")
			f.Var(flagvalue.Text(""), "if-plan", "apply only the changes for which --diff printed this `ID`")
			for _, name := range []string{"only", "match", "allow-empty", "allow-skipped", "allow-loss", "take-over", "exit-code", "detailed-exit-code"} {
				flagvalue.MarkNotInherited(f, name)
			}
		},
		Example: "floe apply --diff graph.txt\nfloe apply --prune --only links graph.txt routes.txt",
		Run:     runApply}
}

func runApply(ctx context.Context, s *command.Session, c *command.Call) (err error) {
	req, err := applyRequest(c)
	if err == nil {
		req.Files, err = inputFiles(s, c.Args)
	}
	if err == nil && req.Prune && !c.Bool("allow-skipped") {
		err = checkNothingSkipped(c.Args, req.Files, func() ([]api.Change, error) { return plannedChanges(ctx, s, req) })
	}
	if err != nil {
		return err
	}
	defer func() {
		e, ok := errors.AsType[*api.Error](err)
		interrupted := ok && (e.Kind == api.Cancelled || errors.Is(e, context.Canceled))
		if interrupted && !req.Check {
			err = &api.Error{Kind: api.UnknownOutcome,
				Message: "outcome unknown: interrupted, and some files may have been applied; the same command finishes the job"}
		}
	}()
	if text := req.Files[0].Content(); len(req.Files) == 1 && !req.Prune && req.IfPlan == "" && script.IsRouteFile(text) {
		return applyRoutes(ctx, s, c, req.Files[0].Name, text)
	}

	var would api.Applied
	return s.RunFlow(c, command.Flow{
		Plan: func() (command.Preview, error) { return planApply(ctx, s, c, &req, &would) },
		Commit: func(confirmed bool) error {
			if confirmed && would.Refusal != "" && len(would.CutOff)+len(would.AtRisk)+len(would.Cleared) > 0 {
				req.AllowLoss = true // only a terminal shows this preview
			}
			return applyFiles(ctx, s, c, req)
		},
	})
}

// applyFiles sends req, which may be a dry run, and prints the result.
func applyFiles(ctx context.Context, s *command.Session, c *command.Call, req api.ApplyFiles) error {
	diff := c.Bool("diff")
	req.AllowWidening = c.AllowsWidening()
	applied, err := s.Client.ApplyFiles(ctx, req)
	if req.Check && !diff && command.IsNoNode(err) {
		return checkOffline(s, req, err)
	}
	if err != nil {
		return err
	}
	if applied.Refusal != "" && !diff {
		return &api.Error{Kind: api.BadRequest, Message: applied.Refusal}
	}
	undo := applied.Undo
	applied.Undo = "" // it goes to a file
	changes := len(applied.Changes) + len(applied.Removed) + len(applied.Added)
	err = s.Print(applied, func() {
		if req.Check && !diff {
			s.Linef("%s would make %s", validText(req.Files), api.Plural(changes, "change"))
		} else {
			printApplied(s, applied)
		}
	})
	s.PrintWarnings(applied.Warnings)
	if applied.NeedsUndoFile {
		console.Fprintf(s.Err, "note: revert cannot undo this change, so apply will first save an undo file\n")
	}
	if applied.Refusal != "" {
		console.Fprintf(s.Err, "warning: apply will refuse this: %s\n", applied.Refusal)
	}
	s.PrintUndo(undo, applied.RevertTo)
	if err != nil || !diff {
		return err
	}
	if applied.Refusal != "" || changes == 0 && len(applied.Kept) > 0 { // --if-plan would not end the drift
		return driftExit(c)
	}
	if changes == 0 {
		return nil
	}
	return reportDrift(s, c, applied.Plan)
}

// planApply returns the preview of req, and stores its dry run in would. If that needs consent, it limits req to the
// changes that are shown.
func planApply(ctx context.Context, s *command.Session, c *command.Call, req *api.ApplyFiles, would *api.Applied) (_ command.Preview, err error) {
	if req.Check {
		return command.Preview{Report: func() error { return applyFiles(ctx, s, c, *req) }}, nil
	}
	check := *req
	check.Check = true
	*would, err = s.Client.ApplyFiles(ctx, check)
	if err != nil {
		return command.Preview{}, err
	}
	plan := api.Plan{Losses: would.Losses, AtRisk: would.AtRisk, Cleared: would.Cleared, Gains: would.Gains}
	if !plan.NeedsConsent() && !would.BreaksSlice && len(would.CutOff) == 0 {
		return command.Preview{}, nil
	}
	req.IfPlan = would.Plan
	return command.Preview{Consent: command.AskTerminal, Widens: would.Refusal != "", Show: func(s *command.Session) {
		printApplied(s, *would)
		s.PrintWarnings(would.Warnings)
		for _, client := range would.CutOff {
			s.PrintWarnings([]string{"this may cut off " + client})
		}
	}}, nil
}

func applyRequest(c *command.Call) (api.ApplyFiles, error) {
	req := api.ApplyFiles{Prune: c.Bool("prune"), Match: c.List("match"), AllowEmpty: c.Bool("allow-empty"),
		Check: c.Bool("check") || c.Bool("diff"), IfPlan: c.Text("if-plan"), AllowWidening: c.AllowsWidening(),
		AllowLoss: c.Bool("allow-loss"), Takeover: c.Bool("take-over")}
	for _, kinds := range c.List("only") {
		req.Only = append(req.Only, strings.Split(kinds, ",")...)
	}
	switch {
	case !req.Prune && len(req.Only)+len(req.Match) > 0:
		return req, command.Usagef("--only and --match limit --prune, and need it")
	case c.Bool("detailed-exit-code") && !c.Bool("diff"):
		return req, command.Usagef("--detailed-exit-code needs --diff")
	case c.Bool("exit-code") && !c.Bool("diff"):
		return req, command.Usagef("--exit-code needs --diff")
	case c.Flags.Changed("if-plan") && req.IfPlan == "":
		return req, command.Usagef("--if-plan needs the id that --diff printed")
	}
	return req, nil
}

func validText(files []api.File) string {
	if len(files) > 1 {
		return "the files are valid; applying them"
	}
	return "the script is valid; it"
}

// exitDrift is the exit code of --detailed-exit-code. It follows those of package api.
const exitDrift = 7

// reportDrift ends a diff that has changes.
func reportDrift(s *command.Session, c *command.Call, plan string) error {
	console.Fprintf(s.Err, "to apply exactly this, replace --diff with --if-plan %s\n", plan)
	return driftExit(c)
}

// driftExit returns the exit status that the caller has requested for a cluster that differs from the files.
func driftExit(c *command.Call) error {
	if c.Bool("detailed-exit-code") {
		return &command.ExitError{Code: exitDrift}
	}
	if c.Bool("exit-code") {
		return &command.ExitError{Code: api.ExitRefused}
	}
	return nil
}

// applyRoutes handles a single route file as floe routes does, with its output.
func applyRoutes(ctx context.Context, s *command.Session, c *command.Call, path, text string) error {
	switch {
	case c.Bool("diff"):
		diff, err := rmr.DiffRoutes(ctx, s, path, text)
		if err != nil || len(diff.Removed)+len(diff.Added) == 0 {
			return err
		}
		return reportDrift(s, c, diff.Plan())
	case c.Bool("check"):
		return rmr.CheckRoutes(ctx, s, text)
	}
	return applyRouteFile(ctx, s, path, text)
}

// inputFiles reads the files and directories that args name, and the Slice files that their scripts name.
func inputFiles(s *command.Session, args []string) ([]api.File, error) {
	listed, err := listInput(args)
	if err != nil {
		return nil, err
	}
	files, err := readInput(s, listed.paths, len(args) > 1)
	if err != nil {
		return nil, err
	}
	definitions, err := sliceInputOf(files)
	if err != nil {
		return nil, err
	}
	stored, err := definitions.collect()
	if err != nil {
		return nil, err
	}

	for _, path := range listed.skipped {
		switch {
		case isSliceFile(path):
			warnIfNotLoaded(s, stored, path)
		case definitions.reaches(path), slices.Contains(listed.emptyDirs, filepath.Dir(path)) && definitions.reaches(filepath.Dir(path)):
		default:
			console.Fprintf(s.Err, "warning: skipped %s, which is no *.txt or *.rt file\n", path)
		}
	}
	for _, dir := range listed.emptyDirs {
		if !definitions.reaches(dir) { // as in floe apply config/*
			return nil, fmt.Errorf("%s has no *.txt or *.rt file", dir)
		}
	}

	if stored == nil {
		return files, nil
	}

	var scripts []api.File
	for _, f := range files {
		if isSliceFile(f.Name) {
			warnIfNotLoaded(s, stored, f.Name)
		} else {
			scripts = append(scripts, f)
		}
	}
	return append(scripts, http.SliceFiles(stored, script.SliceDir+"/")...), nil
}

// inputList holds the paths that the arguments of an apply stand for.
type inputList struct {
	paths     []string
	skipped   []string // the other entries of directories, unless they are never input or are among the arguments
	emptyDirs []string // those without a file to read
}

func listInput(args []string) (inputList, error) {
	var list inputList
	for _, arg := range args {
		if info, err := os.Stat(arg); err != nil || !info.IsDir() || arg == "-" {
			list.paths = append(list.paths, arg)
			continue
		}
		entries, err := os.ReadDir(arg)
		if err != nil {
			return inputList{}, err
		}

		before := len(list.paths)
		for _, e := range entries {
			switch path := filepath.Join(arg, e.Name()); {
			case isApplied(e.Name()):
				list.paths = append(list.paths, path)
			case slices.ContainsFunc(args, func(arg string) bool { return filepath.Clean(arg) == path }):
			case !neverInput.MatchString(e.Name()):
				list.skipped = append(list.skipped, path)
			}
		}
		if len(list.paths) == before {
			list.emptyDirs = append(list.emptyDirs, filepath.Clean(arg))
		}
	}
	return list, nil
}

// readInput reads each of the paths once. If there are several arguments, standard input gets a name.
func readInput(s *command.Session, paths []string, severalArgs bool) (files []api.File, err error) {
	seen, size := map[string]bool{}, 0
	for _, path := range paths {
		if seen[filepath.Clean(path)] {
			continue
		}
		seen[filepath.Clean(path)] = true

		text, err := s.ReadFile(path, server.RoutesLimit)
		if err != nil {
			return nil, err
		}
		size += len(text)
		if size > server.RoutesLimit {
			return nil, fmt.Errorf("the files have more than %d bytes together", server.RoutesLimit)
		}
		if path == "-" && severalArgs {
			path = "standard input"
		}
		files = append(files, api.NewFile(path, text))
	}
	return files, nil
}

// isApplied reports whether apply reads the file of a directory that has this name.
func isApplied(name string) bool {
	if strings.EqualFold(name, "README.txt") || strings.EqualFold(name, "LICENSE.txt") {
		return false
	}
	return !strings.HasPrefix(name, ".") && slices.Contains([]string{".txt", ".rt"}, strings.ToLower(filepath.Ext(name)))
}

// checkOffline validates files without a cluster. unreachable is the reason why there is none.
func checkOffline(s *command.Session, req api.ApplyFiles, unreachable error) error {
	summary, err := http.CheckFiles(req)
	if err != nil {
		return err
	}
	var unchecked []string
	if len(summary.Required) > 0 {
		unchecked = append(unchecked, "whether these topics exist: "+briefList(summary.Required))
	}
	unchecked = append(unchecked, "your permissions", "what would change")
	result := struct {
		api.Applied
		Unchecked []string `json:"unchecked"`
	}{api.Applied{Changes: []api.Change{}, Warnings: summary.Warnings}, unchecked}
	defer s.Warn("warning", fmt.Errorf("%w; not checked: %s", unreachable, strings.Join(unchecked, "; ")))
	defer s.PrintWarnings(summary.Warnings)
	return s.Print(result, func() {
		valid := "the script is valid; it has"
		if len(req.Files) > 1 {
			valid = "the files are valid; they have"
		}
		s.Linef("%s %s and %s", valid, api.Plural(summary.Topics, "topic"), api.Plural(summary.Links, "link"))
	})
}

func printApplied(s *command.Session, a api.Applied) {
	if len(a.Changes)+len(a.Removed)+len(a.Added) == 0 && a.Routes == nil {
		s.Linef("no change")
	}
	s.PrintChanges(a.Changes, a.Removed, a.Added, a.Losses)
	if a.Routes != nil {
		_ = rmr.PrintLoaded(s, "", *a.Routes, nil) // cannot fail without --json
	}
}
