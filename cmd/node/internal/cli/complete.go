package cli

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/transport/http/api"
)

// maxMEIDCompletions limits the MEIDs offered for completion, as a cluster may have a million.
const maxMEIDCompletions = 100

// argKinds returns the alternatives for argument i in the usage text, such as FILE and - for "FILE|-". A final argument
// with "..." also covers all later positions.
func (c *command) argKinds(i int) []string {
	words := strings.Fields(c.args)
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
func (c *command) argWords(args []string) []string {
	if c.choices != nil {
		return c.choices(args)
	}
	kinds := c.argKinds(len(args))
	return slices.DeleteFunc(kinds, func(kind string) bool { return strings.Trim(kind, "abcdefghijklmnopqrstuvwxyz") != "" })
}

// argNames returns the completions for the argument after args: keywords, topics, nodes or MEIDs. Only MEIDs are
// filtered by prefix here.
func (s *session) argNames(ctx context.Context, c *command, args []string, prefix string) []string {
	is := func(kind func(int) bool) bool { return kind != nil && kind(len(args)) }
	if words := c.argWords(args); len(words) > 0 {
		return words
	}
	switch {
	case c.createsTopics: // existing topics are no use to a command that creates them
		return nil
	case is(c.topic):
		return s.topicNames(ctx, prefix)
	case is(c.node):
		return namesOf(ctx, s.client.Members, func(m api.Member) string { return m.ID })
	case is(c.meid):
		return s.meidNames(ctx, prefix)
	}
	return nil
}

// namesByFlag has the completion function of each flag that takes a name.
var namesByFlag = map[string]func(*session, context.Context, string) []string{
	"--topic": (*session).topicNames, "--meid": (*session).meidNames, "--sender": (*session).appNames,
}

// completionSession returns a session that reads the node's local replica without printing a staleness notice, so that
// completion works without quorum. The caller must close it.
func (s *session) completionSession() *session {
	quiet := &session{config: s.config}
	quiet.config.Stale, quiet.config.OnStale = true, nil
	quiet.connect()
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

func (s *session) topicNames(ctx context.Context, _ string) []string {
	return namesOf(ctx, s.client.Topics, func(t api.Topic) string { return t.Name })
}

func (s *session) appNames(ctx context.Context, _ string) []string {
	return namesOf(ctx, s.client.Apps, func(a api.App) string { return a.Name })
}

func (s *session) meidNames(ctx context.Context, prefix string) []string {
	like := func(ctx context.Context) ([]api.MEID, error) {
		return s.client.MEIDsLike(ctx, prefix, maxMEIDCompletions)
	}
	return namesOf(ctx, like, func(m api.MEID) string { return m.MEID })
}

// completer returns cobra's completion function for the command's arguments.
func (c *command) completer(std stdio) cobra.CompletionFunc {
	names := c.completeFromNode(std, func(ctx context.Context, s *session, args []string, prefix string) []string {
		return s.argNames(ctx, c, args, prefix)
	})
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if isFile(c.argKinds(len(args))) {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if words := c.argWords(args); len(words) > 0 {
			return cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)(cmd, args, prefix)
		}
		return names(cmd, args, prefix)
	}
}

type nameLister func(ctx context.Context, s *session, args []string, prefix string) []string

// completeFromNode returns a completion function that gets its candidates from a node by calling names.
func (c *command) completeFromNode(std stdio, names nameLister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if c.local {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if err := loadSettings(cmd, std); err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		s, err := newSession(stdio{in: strings.NewReader(""), out: io.Discard, err: io.Discard, env: std.env}, c,
			cmd.Flags())
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer s.close()
		quiet := s.completionSession()
		defer quiet.close()
		unwanted := func(name string) bool { return uncompletable(name) || !strings.HasPrefix(name, prefix) }
		return slices.DeleteFunc(names(cmd.Context(), quiet, args, prefix), unwanted), cobra.ShellCompDirectiveNoFileComp
	}
}

// uncompletable reports whether a name cannot be offered: the completion protocol needs one printable name per line.
func uncompletable(name string) bool { return name == "" || api.Printable(name) != name }

// completeFlags registers completions for flag values: names, files and fixed choices.
func (c *command) completeFlags(cmd *cobra.Command, std stdio) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		var complete cobra.CompletionFunc
		if names := namesByFlag["--"+f.Name]; names != nil {
			complete = c.completeFromNode(std, func(ctx context.Context, s *session, _ []string, prefix string) []string {
				return names(s, ctx, prefix)
			})
		}
		switch choices, kind := choicesOf(f.Value), kindOf(f); {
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

// choicesOf returns the values of a flag created by newChoice. For other flags it returns at most one element.
func choicesOf(v pflag.Value) []string { return strings.Split(v.Type(), "|") }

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
