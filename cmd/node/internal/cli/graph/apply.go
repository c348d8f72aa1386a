package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

func applyCommand() *command {
	return &command{name: "apply", args: "FILE|DIR|-...", min: 1, max: -1, hasJSON: true, slow: true,
		short: "apply graph scripts, route files or an export",
		long: `Validate files together, and then apply each atomically. After an interruption, the
same command finishes the job. A directory stands for its *.txt and *.rt files.

A script has create, link, clusters add, policy set, access grant and access
default commands. A file that begins with newrt, updatert or meid_map is a route
file, and newrt replaces all loaded routes. Otherwise only --prune removes what the
files do not name, and only of the kinds that they contain.

If no node can be reached, --check validates the files by themselves, and names on
standard error what only a cluster can check.`,
		flags: func(f *pflag.FlagSet) {
			f.Bool("prune", false, "remove what the files do not name")
			f.Var(&list{kind: "kind"}, "only", "prune only this `KIND`: links, topics, meids, clusters, policies or grants; repeatable")
			f.Var(&list{kind: "pattern"}, "match", "prune only the topics that match `PATTERN`, and their links; repeatable")
			f.Bool("allow-empty", false, "prune even if a file has no command")
			f.Bool("allow-skipped", false, "prune even if a directory holds commands that are not applied")
			f.Bool("allow-widening", false, "prune a grant even if its principal gains access by that")
			f.Bool("check", false, "only validate the files; also works without a node")
			addPlanFlags(f)
			f.Bool("exit-code", false, "with --diff, exit 1 if anything would change")
			f.Bool("detailed-exit-code", false, "like --exit-code, but exit 7, which no error does")
			f.Var(newText(""), "if-plan", "apply only the changes for which --diff printed this `ID`")
			for _, name := range []string{"only", "match", "allow-empty", "allow-skipped", "allow-widening", "exit-code", "detailed-exit-code"} {
				markNotInherited(f, name)
			}
		},
		example: "floe apply --diff graph.txt\nfloe apply --prune --only links graph.txt routes.txt",
		run:     runApply}
}

func runApply(ctx context.Context, s *session, c *call) (err error) {
	req, err := applyRequest(c)
	if err == nil {
		req.Files, err = s.inputFiles(c.args)
	}
	if err == nil && req.Prune && !c.bool("allow-skipped") {
		err = checkNothingSkipped(c.args, req.Files, func() ([]api.Change, error) { return s.plannedChanges(ctx, req) })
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
		return s.applyRoutes(ctx, c, req.Files[0].Name, text)
	}
	return s.runFlow(c, flow{
		plan:   func() (preview, error) { return s.planApply(ctx, c, &req) },
		commit: func(bool) error { return s.applyFiles(ctx, c, req) },
	})
}

// applyFiles sends req, which may be a dry run, and prints the result.
func (s *session) applyFiles(ctx context.Context, c *call, req api.ApplyFiles) error {
	diff := c.bool("diff")
	applied, err := s.client.ApplyFiles(ctx, req)
	if isOlderNode(err) {
		applied, err = s.applyOnOlderNode(ctx, req)
	}
	if req.Check && !diff && noNode(err) {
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
	err = s.print(applied, func() {
		if req.Check && !diff {
			s.linef("%s would make %s", validText(req.Files), api.Plural(changes, "change"))
		} else {
			s.printApplied(applied)
		}
	})
	s.printWarnings(applied.Warnings)
	if applied.NeedsUndoFile {
		fprintf(s.err, "note: revert cannot undo this change, so apply will first save an undo file\n")
	}
	if applied.Refusal != "" {
		fprintf(s.err, "warning: apply will refuse this: %s\n", applied.Refusal)
	}
	s.printUndo(undo, applied.RevertTo)
	if err != nil || !diff || changes == 0 {
		return err
	}
	return s.reportDrift(c, applied.Plan)
}

// planApply returns the preview of req. If that needs consent, it limits req to the changes that are shown.
func (s *session) planApply(ctx context.Context, c *call, req *api.ApplyFiles) (preview, error) {
	if req.Check {
		return preview{report: func() error { return s.applyFiles(ctx, c, *req) }}, nil
	}
	check := *req
	check.Check = true
	would, err := s.client.ApplyFiles(ctx, check)
	if err != nil && !isOlderNode(err) {
		return preview{}, err
	}
	if would.Refusal != "" {
		return preview{}, &api.Error{Kind: api.BadRequest, Message: would.Refusal}
	}
	if plan := (api.Plan{Losses: would.Losses, AtRisk: would.AtRisk, Gains: would.Gains}); !plan.NeedsConsent() {
		return preview{}, nil
	}
	req.IfPlan = would.Plan
	return preview{consent: askTerminal, show: func(s *session) {
		s.printApplied(would)
		s.printWarnings(would.Warnings)
	}}, nil
}

func applyRequest(c *call) (api.ApplyFiles, error) {
	req := api.ApplyFiles{Prune: c.bool("prune"), Match: c.list("match"), AllowEmpty: c.bool("allow-empty"),
		Check: c.bool("check") || c.bool("diff"), IfPlan: c.text("if-plan"), AllowWidening: c.bool("allow-widening")}
	for _, kinds := range c.list("only") {
		req.Only = append(req.Only, strings.Split(kinds, ",")...)
	}
	switch {
	case !req.Prune && len(req.Only)+len(req.Match) > 0:
		return req, usagef("--only and --match limit --prune, and need it")
	case c.bool("detailed-exit-code") && !c.bool("diff"):
		return req, usagef("--detailed-exit-code needs --diff")
	case c.bool("exit-code") && !c.bool("diff"):
		return req, usagef("--exit-code needs --diff")
	case c.flags.Changed("if-plan") && req.IfPlan == "":
		return req, usagef("--if-plan needs the id that --diff printed")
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

// reportDrift ends a diff that has changes. An older node sends no plan.
func (s *session) reportDrift(c *call, plan string) error {
	if plan != "" {
		fprintf(s.err, "to apply exactly this, replace --diff with --if-plan %s\n", plan)
	}
	if c.bool("detailed-exit-code") {
		return &exitError{exitDrift}
	}
	if c.bool("exit-code") {
		return &exitError{api.ExitRefused}
	}
	return nil
}

// applyRoutes handles a single route file as floe routes does, with its output.
func (s *session) applyRoutes(ctx context.Context, c *call, path, text string) error {
	switch {
	case c.bool("diff"):
		diff, err := s.diffRoutes(ctx, path, text)
		if err != nil || len(diff.Removed)+len(diff.Added) == 0 {
			return err
		}
		return s.reportDrift(c, diff.Plan())
	case c.bool("check"):
		return s.checkRoutes(ctx, text)
	}
	return s.applyRouteFile(ctx, path, text)
}

// inputFiles reads the files and directories that args name.
func (s *session) inputFiles(args []string) (files []api.File, err error) {
	seen, size := map[string]bool{}, 0
	for _, arg := range args {
		paths := []string{arg}
		if info, err := os.Stat(arg); err == nil && info.IsDir() && arg != "-" {
			if paths, err = s.filesIn(arg, args); err != nil {
				return nil, err
			}
		}
		for _, path := range paths {
			if seen[filepath.Clean(path)] {
				continue
			}
			seen[filepath.Clean(path)] = true
			text, err := s.file(path, server.RoutesLimit)
			if err != nil {
				return nil, err
			}
			if size += len(text); size > server.RoutesLimit {
				return nil, fmt.Errorf("the files have more than %d bytes together", server.RoutesLimit)
			}
			if path == "-" && len(args) > 1 {
				path = "standard input"
			}
			files = append(files, api.NewFile(path, text))
		}
	}
	return files, nil
}

// filesIn lists the files of a directory that apply reads. It warns of the others, unless they are among args.
func (s *session) filesIn(dir string, args []string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		switch path := filepath.Join(dir, e.Name()); {
		case isApplied(e.Name()):
			paths = append(paths, path)
		case slices.ContainsFunc(args, func(arg string) bool { return filepath.Clean(arg) == path }):
		case !neverInput.MatchString(e.Name()):
			fprintf(s.err, "warning: skipped %s, which is no *.txt or *.rt file\n", path)
		}
	}
	if err == nil && len(paths) == 0 {
		err = fmt.Errorf("%s has no *.txt or *.rt file", dir)
	}
	return paths, err
}

// isApplied reports whether apply reads the file of a directory that has this name.
func isApplied(name string) bool {
	if strings.EqualFold(name, "README.txt") || strings.EqualFold(name, "LICENSE.txt") {
		return false
	}
	return !strings.HasPrefix(name, ".") && slices.Contains([]string{".txt", ".rt"}, strings.ToLower(filepath.Ext(name)))
}

var errOlderNode = errors.New("the node runs an older release, which cannot do this; upgrade it, or name another with --addr")

// isOlderNode reports whether err means that the node lacks the endpoint.
func isOlderNode(err error) bool {
	refused, ok := errors.AsType[*api.Error](err)
	return ok && refused.Kind == api.NotFound
}

// applyOnOlderNode applies a single graph script through the endpoint that all releases have.
func (s *session) applyOnOlderNode(ctx context.Context, req api.ApplyFiles) (api.Applied, error) {
	text := req.Files[0].Content()
	if len(req.Files) > 1 || len(req.Only)+len(req.Match) > 0 || req.IfPlan != "" || script.IsRouteFile(text) {
		return api.Applied{}, errOlderNode
	}
	commands, invalid := script.All(text) // the node reports an invalid script
	notUTF8 := func(c script.Command) bool { return !utf8.ValidString(strings.Join(c.Texts(), " ")) }
	if !slices.ContainsFunc(commands, notUTF8) {
		text = strings.ToValidUTF8(text, "?") // the invalid bytes are only in comments
	}
	if req.Prune && !req.AllowEmpty && invalid == nil && len(commands) == 0 {
		return api.Applied{}, fmt.Errorf("%s is empty or has only comments; nothing was changed, --allow-empty permits pruning",
			req.Files[0].Name)
	}
	if req.Prune {
		s.printWarnings([]string{"the node runs an older release, which lists no subscribers and makes no undo file"})
	}
	return s.client.Apply(ctx, api.Apply{Script: text, Prune: req.Prune, Check: req.Check})
}

// checkOffline validates files without a cluster. unreachable is the reason why there is none.
func checkOffline(s *session, req api.ApplyFiles, unreachable error) error {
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
	defer s.warn("warning", fmt.Errorf("%w; not checked: %s", unreachable, strings.Join(unchecked, "; ")))
	defer s.printWarnings(summary.Warnings)
	return s.print(result, func() {
		valid := "the script is valid; it has"
		if len(req.Files) > 1 {
			valid = "the files are valid; they have"
		}
		s.linef("%s %s and %s", valid, api.Plural(summary.Topics, "topic"), api.Plural(summary.Links, "link"))
	})
}

func (s *session) printWarnings(warnings []string) {
	for _, text := range warnings {
		fprintf(s.err, "warning: %s\n", text)
	}
}

func (s *session) printApplied(a api.Applied) {
	if len(a.Changes)+len(a.Removed)+len(a.Added) == 0 && a.Routes == nil {
		s.linef("no change")
	}
	s.printChanges(a.Changes, a.Removed, a.Added, a.Losses)
	if a.Routes != nil {
		_ = s.printLoaded("", *a.Routes, nil) // cannot fail without --json
	}
}
