package graph

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/script"
	"floe/transport/slice"
)

// SliceCommands returns floe slice and its subcommands.
func SliceCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "slice", Short: "manage the Slice definitions that turn typed events into JSON",
			Long: `Manage the cluster's Slice definitions. With them, NATS and HTTP clients read and
publish the typed events of Ice programs as JSON, on any node.`,
			Example: "floe slice show"},
		{Parent: "slice", Name: "load", Args: "FILE|DIR...", Min: 1, Max: -1, HasJSON: true, Slow: true,
			Short: "replace the Slice definitions",
			Long: `Replace the cluster's definitions with these files and all that they include, at
most 1 MiB. A directory stands for the *.ice files in and below it. Earlier files
and --interface choices that are not given again are removed.

The command lists what it adds (+), changes (~) and removes (-). On a terminal, it
asks first if events that can be converted now may then fail. If such a load also
removes a file or a choice, a script needs --yes.`,
			Flags: func(f *pflag.FlagSet) {
				command.AddPlanFlags(f)
				f.Var(&flagvalue.Repeated{Kind: "names"}, "interface",
					"the Slice interfaces to use, for all topics or for a topic or pattern, `[TOPIC=]NAME[,...]`")
				flagvalue.MarkNotInherited(f, "interface")
			},
			Example: "floe slice load Weather.ice\nfloe slice load Weather.ice --interface weather=Monitor --diff",
			Run:     runSliceLoad},
		{Parent: "slice", Name: "show", Args: "[NAME]", Max: 1, HasJSON: true, HasStale: true,
			Short:   "list the Slice files, operations and interface choices, or print one file",
			Example: "floe slice show",
			Run:     runSliceShow},
		{Parent: "slice", Name: "remove", HasJSON: true, Slow: true,
			Short:   "remove the Slice definitions",
			Long:    "Remove the Slice definitions. No event can be converted to or from JSON until the next load.",
			Flags:   command.AddPlanFlags,
			Example: "floe slice remove --diff",
			Run:     runSliceRemove},
	}
}

func runSliceLoad(ctx context.Context, s *command.Session, c *command.Call) error {
	stored, err := slice.Collect(c.Args, script.SplitChoices(c.List("interface")))
	if err != nil {
		return err
	}

	req := api.LoadSlice{Files: http.SliceFiles(stored, ""), Interfaces: stored.Interfaces}
	send := func(check bool, ifPlan string) (api.SliceChanged, error) {
		req.Check = check
		req.IfPlan = ifPlan
		return s.Client.LoadSlice(ctx, req)
	}

	flow := sliceFlow(s, "no change: these definitions are loaded", send, consentToLoad)
	flow.AlwaysPlans = !c.Bool("yes")
	return s.RunFlow(c, flow)
}

// consentToLoad also stops a script if the load takes away what it does not name, such as another team's files.
func consentToLoad(planned api.SliceChanged) command.Consent {
	isFileOrChoice := func(item string) bool {
		return strings.HasPrefix(item, "file ") || strings.HasPrefix(item, "interface ")
	}
	if planned.Breaks && slices.ContainsFunc(planned.Removed, isFileOrChoice) {
		return command.AskAlways
	}
	return command.AskIf(planned.Breaks)
}

func runSliceRemove(ctx context.Context, s *command.Session, c *command.Call) error {
	send := func(check bool, ifPlan string) (api.SliceChanged, error) {
		return s.Client.RemoveSlice(ctx, api.RemoveSlice{Check: check, IfPlan: ifPlan})
	}
	consent := func(planned api.SliceChanged) command.Consent { return command.AskIf(planned.Breaks) }
	return s.RunFlow(c, sliceFlow(s, "no change: there are no Slice definitions", send, consent))
}

// sliceFlow makes the change that send requests. unchanged is the output if nothing differs.
func sliceFlow(s *command.Session, unchanged string, send func(check bool, ifPlan string) (api.SliceChanged, error),
	consent func(api.SliceChanged) command.Consent) command.Flow {
	show := func(s *command.Session, changed api.SliceChanged) {
		if len(changed.Added)+len(changed.Changed)+len(changed.Removed) == 0 {
			s.Linef("%s", unchanged)
		}
		s.PrintEach("- %s", changed.Removed)
		s.PrintEach("~ %s", changed.Changed)
		s.PrintEach("+ %s", changed.Added)
	}

	var planned api.SliceChanged
	plan := func() (_ command.Preview, err error) {
		planned, err = send(true, "")
		return command.Preview{Value: planned, Consent: consent(planned), Show: func(s *command.Session) {
			if s.JSON { // the load is refused, and stdout is only for JSON
				s = s.OnStderr()
			}
			show(s, planned)
			s.PrintWarnings(planned.Warnings)
		}}, err
	}
	commit := func(shown bool) error {
		done, err := send(false, planned.Plan)
		if err != nil {
			return err
		}
		defer s.PrintUndo(done.Undo, 0)
		done.Undo = "" // it goes to a file

		if shown {
			return s.Print(done, func() {})
		}
		defer s.PrintWarnings(done.Warnings)
		return s.Print(done, func() { show(s, done) })
	}
	return command.Flow{Plan: plan, Commit: commit}
}

func runSliceShow(ctx context.Context, s *command.Session, c *command.Call) error {
	definitions, err := s.Client.Slice(ctx)
	if err != nil {
		return err
	}
	if len(c.Args) > 0 {
		return showSliceFile(s, definitions.Files, c.Args[0])
	}

	return s.Print(definitions, func() {
		s.HintIfEmpty(len(definitions.Files), "no Slice definitions; floe slice load adds them")
		for _, f := range definitions.Files {
			if f.Included {
				s.Linef("file %s (included)", f.Name)
			} else {
				s.Linef("file %s", f.Name)
			}
		}
		s.PrintEach("interface %s", definitions.Interfaces)
		s.PrintEach("operation %s", definitions.Operations)
	})
}

func showSliceFile(s *command.Session, files []api.File, name string) error {
	i := slices.IndexFunc(files, func(f api.File) bool { return f.Name == name })
	if i < 0 {
		return command.Failure(fmt.Errorf("the Slice definitions have no file %q; floe slice show lists them", name))
	}
	return s.Print(files[i], func() {
		text := files[i].Text
		if console.WritesToTerminal(s.Out) { // a tab would be escaped
			text = strings.ReplaceAll(text, "\t", "    ")
		}
		console.Fprintf(s.Out, "%s", s.Data(text))
	})
}
