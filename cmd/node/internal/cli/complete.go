package cli

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/node"
	"floe/transport/http/api"
)

// maxMEIDCompletions limits the MEIDs offered for completion, as a cluster may have a million.
const maxMEIDCompletions = 100

// argKinds returns the alternatives for argument i in the usage text, such as FILE and - for "FILE|-". A final argument
// with "..." also covers all later positions.
func argKinds(c *command.Spec, i int) []string {
	words := strings.Fields(c.Args)
	if last := len(words) - 1; i > last && last >= 0 && strings.Contains(words[last], "...") {
		i = last
	}
	if i >= len(words) {
		return nil
	}
	return strings.Split(strings.Trim(words[i], "[]."), "|")
}

// isFile reports whether the kinds include a file or a directory.
func isFile(kinds []string) bool {
	return slices.Contains(kinds, "FILE") || slices.Contains(kinds, "DIR")
}

// argWords returns the fixed keywords that may follow args, if any.
func argWords(c *command.Spec, args []string) []string {
	if c.Choices != nil {
		return c.Choices(args)
	}
	kinds := argKinds(c, len(args))
	return slices.DeleteFunc(kinds, func(kind string) bool { return strings.Trim(kind, "abcdefghijklmnopqrstuvwxyz") != "" })
}

// argNames returns the completions for the argument after args: keywords, topics, nodes or MEIDs. Only MEIDs are
// filtered by prefix here.
func argNames(ctx context.Context, s *command.Session, c *command.Spec, args []string, prefix string) []string {
	is := func(kind func(int) bool) bool { return kind != nil && kind(len(args)) }
	if words := argWords(c, args); len(words) > 0 {
		return words
	}
	switch {
	case c.CreatesTopics: // existing topics are no use to a command that creates them
		return nil
	case is(c.Topic):
		return topicNames(ctx, s, prefix)
	case is(c.Node):
		return namesOf(ctx, s.Client.Members, func(m api.Member) string { return m.ID })
	case is(c.MEID):
		return meidNames(ctx, s, prefix)
	}
	return nil
}

// namesByFlag has the completion function of each flag that takes a name.
var namesByFlag = map[string]func(context.Context, *command.Session, string) []string{
	"--topic": topicNames, "--meid": meidNames, "--sender": appNames,
}

// completionSession returns a session that reads the node's local replica without printing a staleness notice, so that
// completion works without quorum. The caller must close it.
func completionSession(s *command.Session) *command.Session {
	quiet := &command.Session{Config: s.Config}
	quiet.Config.Stale, quiet.Config.OnStale = true, nil
	quiet.Connect()
	return quiet
}

// namesOf calls list and returns the name of each item, or nil if the call fails.
func namesOf[T any](ctx context.Context, list func(context.Context) ([]T, error), name func(T) string) []string {
	all, err := list(ctx)
	if err != nil {
		return nil
	}
	names := make([]string, len(all))
	for i, one := range all {
		names[i] = name(one)
	}
	return names
}

func topicNames(ctx context.Context, s *command.Session, _ string) []string {
	return namesOf(ctx, s.Client.Topics, func(t api.Topic) string { return t.Name })
}

func appNames(ctx context.Context, s *command.Session, _ string) []string {
	return namesOf(ctx, s.Client.Apps, func(a api.App) string { return a.Name })
}

func meidNames(ctx context.Context, s *command.Session, prefix string) []string {
	like := func(ctx context.Context) ([]api.MEID, error) {
		return s.Client.MEIDsLike(ctx, prefix, maxMEIDCompletions)
	}
	return namesOf(ctx, like, func(m api.MEID) string { return m.MEID })
}

// completer returns cobra's completion function for the command's arguments.
func completer(c *command.Spec, std command.Process) cobra.CompletionFunc {
	names := completeFromNode(c, std, func(ctx context.Context, s *command.Session, args []string, prefix string) []string {
		return argNames(ctx, s, c, args, prefix)
	})
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if isFile(argKinds(c, len(args))) {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if words := argWords(c, args); len(words) > 0 {
			return cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)(cmd, args, prefix)
		}
		return names(cmd, args, prefix)
	}
}

type nameLister func(ctx context.Context, s *command.Session, args []string, prefix string) []string

// completeFromNode returns a completion function that gets its candidates from a node by calling names.
func completeFromNode(c *command.Spec, std command.Process, names nameLister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if c.Local {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if err := node.LoadSettings(cmd, std); err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		s, err := command.NewSession(command.Process{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, Env: std.Env}, c,
			cmd.Flags())
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer s.Close()
		quiet := completionSession(s)
		defer quiet.Close()
		unwanted := func(name string) bool { return uncompletable(name) || !strings.HasPrefix(name, prefix) }
		return slices.DeleteFunc(names(cmd.Context(), quiet, args, prefix), unwanted), cobra.ShellCompDirectiveNoFileComp
	}
}

// uncompletable reports whether a name cannot be offered: the completion protocol needs one printable name per line.
func uncompletable(name string) bool { return name == "" || api.Printable(name) != name }

// prepareCompletion prepares the command tree for a shell's request. Other command lines skip it, because cobra keeps the
// completions of flags in a global map, and with them the tree and its output.
func prepareCompletion(root *cobra.Command, std command.Process) {
	for _, c := range Commands() {
		cmd, _, _ := root.Find(strings.Fields(c.Path())) // cannot fail: the tree has every command
		completeFlags(c, cmd, std)
	}
	plainUsage(root)
}

// completeFlags registers completions for flag values: names, files and fixed choices.
func completeFlags(c *command.Spec, cmd *cobra.Command, std command.Process) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		var complete cobra.CompletionFunc
		if names := namesByFlag["--"+f.Name]; names != nil {
			complete = completeFromNode(c, std, func(ctx context.Context, s *command.Session, _ []string, prefix string) []string {
				return names(ctx, s, prefix)
			})
		}
		switch choices, kind := flagvalue.ChoicesOf(f.Value), kindOf(f); {
		case len(choices) > 1:
			complete = cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)
		case kind == "DIR":
			complete = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
		case complete == nil && kind != "FILE":
			complete = cobra.NoFileCompletions
		}
		if complete != nil { // by default, the shell completes file names
			_ = cmd.RegisterFlagCompletionFunc(f.Name, complete) // cannot fail: the flag exists
		}
	})
}

// kindOf returns the placeholder for a flag's value in the help, such as FILE.
func kindOf(f *pflag.Flag) string {
	kind, _ := pflag.UnquoteUsage(f)
	return kind
}

// plainUsage removes the backquotes around placeholders in flag help, which cobra would show in completions.
func plainUsage(cmd *cobra.Command) {
	plain := func(f *pflag.Flag) { f.Usage = strings.ReplaceAll(f.Usage, "`", "") }
	cmd.Flags().VisitAll(plain)
	cmd.PersistentFlags().VisitAll(plain)
	for _, sub := range cmd.Commands() {
		plainUsage(sub)
	}
}
