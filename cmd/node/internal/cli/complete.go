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

// offered is how many MEIDs are offered at most: there may be a million.
const offered = 100

// argKinds are the kinds of what may stand for argument i, as the help has
// them: FILE and - of FILE|-. The last of a list goes on.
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

// isFile tells whether one of the kinds is a file or a directory.
func isFile(kinds []string) bool {
	return slices.Contains(kinds, "FILE") || slices.Contains(kinds, "DIR")
}

// argWords are the words that may stand behind some arguments, where the
// program knows them all.
func (c *command) argWords(args []string) []string {
	if c.choices != nil {
		return c.choices(args)
	}
	kinds := c.argKinds(len(args))
	return slices.DeleteFunc(kinds, func(kind string) bool { return strings.Trim(kind, "abcdefghijklmnopqrstuvwxyz") != "" })
}

// argNames are what may stand behind some arguments: words, topics, nodes or
// MEIDs. Of MEIDs they are those that begin with what is there already.
func (s *session) argNames(ctx context.Context, c *command, args []string, begun string) []string {
	is := func(kind func(int) bool) bool { return kind != nil && kind(len(args)) }
	if words := c.argWords(args); len(words) > 0 {
		return words
	}
	switch {
	case c.makes: // it is about none that is there
		return nil
	case is(c.topic):
		return s.topicNames(ctx, begun)
	case is(c.node):
		return namesOf(s.client.Members, func(m api.Member) string { return m.ID })(ctx)
	case is(c.meid):
		return s.meidNames(ctx, begun)
	}
	return nil
}

// namesByFlag find what may stand behind the flags that take a name.
var namesByFlag = map[string]func(*session, context.Context, string) []string{
	"--topic": (*session).topicNames, "--meid": (*session).meidNames, "--sender": (*session).appNames,
}

// completing is a session that reads the asked node's own copy and says nothing
// of that: names are offered without a majority, too. It has to be closed.
func (s *session) completing() *session {
	quiet := &session{config: s.config}
	quiet.config.Stale, quiet.config.OnStale = true, nil
	quiet.connect()
	return quiet
}

// namesOf makes a call that lists things one of their names; what can't be
// had has none.
func namesOf[T any](list func(context.Context) ([]T, error), name func(T) string) func(context.Context) []string {
	return func(ctx context.Context) []string {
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
}

func (s *session) topicNames(ctx context.Context, _ string) []string {
	return namesOf(s.client.Topics, func(t api.Topic) string { return t.Name })(ctx)
}

func (s *session) appNames(ctx context.Context, _ string) []string {
	return namesOf(s.client.Apps, func(a api.App) string { return a.Name })(ctx)
}

func (s *session) meidNames(ctx context.Context, begun string) []string {
	like := func(ctx context.Context) ([]api.MEID, error) { return s.client.MEIDsLike(ctx, begun, offered) }
	return namesOf(like, func(m api.MEID) string { return m.MEID })(ctx)
}

// completer offers what may stand for an argument.
func (c *command) completer(std stdio) cobra.CompletionFunc {
	names := c.offering(std, func(ctx context.Context, s *session, args []string, begun string) []string {
		return s.argNames(ctx, c, args, begun)
	})
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if isFile(c.argKinds(len(args))) {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if words := c.argWords(args); len(words) > 0 {
			return cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)(cmd, args, begun)
		}
		return names(cmd, args, begun)
	}
}

// offering makes a completion of names that nodes know.
func (c *command) offering(std stdio, names func(ctx context.Context, s *session, args []string, begun string) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if c.local || fillIn(cmd, std) != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		s, err := newSession(stdio{in: strings.NewReader(""), out: io.Discard, err: io.Discard, env: std.env}, c, cmd.Flags())
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer s.close()
		quiet := s.completing()
		defer quiet.close()
		fits := slices.DeleteFunc(names(cmd.Context(), quiet, args, begun), func(name string) bool { return unfit(name) || !strings.HasPrefix(name, begun) })
		return fits, cobra.ShellCompDirectiveNoFileComp
	}
}

// unfit tells whether a name can't be offered: completion has one a line.
func unfit(name string) bool { return name == "" || api.Printable(name) != name }

// completeFlags offers values of flags: names, files, and those
// of which there are few.
func (c *command) completeFlags(cmd *cobra.Command, std stdio) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		var by cobra.CompletionFunc
		if names := namesByFlag["--"+f.Name]; names != nil {
			by = c.offering(std, func(ctx context.Context, s *session, _ []string, begun string) []string { return names(s, ctx, begun) })
		}
		switch choices, kind := choicesOf(f.Value), kindOf(f); {
		case len(choices) > 1:
			by = cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)
		case kind == "DIR":
			by = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
		case by == nil && kind != "FILE":
			by = cobra.NoFileCompletions
		}
		if by != nil { // else the shell offers files
			_ = cmd.RegisterFlagCompletionFunc(f.Name, by) // the flag is there
		}
	})
}

// choicesOf are the values of a flag that takes one of some; one or none for others.
func choicesOf(v pflag.Value) []string { return strings.Split(v.Type(), "|") }

// kindOf is how the help names a flag's value.
func kindOf(f *pflag.Flag) string {
	kind, _ := pflag.UnquoteUsage(f)
	return kind
}

// plainUsage takes out of the help of flags the marks of their values' kinds,
// which cobra would show where it completes flags.
func plainUsage(cmd *cobra.Command) {
	plain := func(f *pflag.Flag) { f.Usage = strings.ReplaceAll(f.Usage, "`", "") }
	cmd.Flags().VisitAll(plain)
	cmd.PersistentFlags().VisitAll(plain)
	for _, sub := range cmd.Commands() {
		plainUsage(sub)
	}
}
