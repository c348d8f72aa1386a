package cli

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/routing"
)

// didYouMean returns a suffix for an error message that suggests known words similar to word, or "" if there are none.
func didYouMean(word string, known iter.Seq[string]) string {
	return suggestion(routing.Near(word, known))
}

// suggestion returns a suffix for an error message that suggests the first few of near, or "" if near is empty.
func suggestion(near []string) string {
	if len(near) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(near[:min(len(near), 3)], " or ") + "?"
}

// knownCommand validates the arguments of a command that only has subcommands: any argument is an unknown subcommand.
func knownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	parent := strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()))
	return usagef("unknown command %q for %q%s", args[0], cmd.CommandPath(), commandHint(commandTable(), parent, args[0]))
}

// commandHint suggests those of commands that the unknown subcommand word of parent may stand for: by its meaning, or
// else by its spelling.
func commandHint(commands []*command, parent, word string) string {
	var siblings, meant []string
	for _, c := range commands {
		if c.parent == parent {
			siblings = append(siblings, c.name)
		}
		if c.isMeantBy(parent, strings.ToLower(word)) {
			meant = append(meant, c.path())
		}
	}
	return cmp.Or(suggestion(meant), didYouMean(word, slices.Values(siblings)))
}

// synonymHint is for a word that a command cannot take as an argument, as in "topics list".
func synonymHint(path, word string) string {
	var meant []string
	for _, c := range commandTable() {
		if c.isMeantBy(path, word) {
			meant = append(meant, c.path())
		}
	}
	return suggestion(meant)
}

// checkHelpTopic returns an error if args request help for an unknown command. cobra would silently show the help of
// its parent instead.
func checkHelpTopic(root *cobra.Command, args []string) error {
	root.InitDefaultHelpCmd()
	asked := len(args) > 0 && args[0] == "help"
	if asked {
		args = args[1:]
	}
	cmd, rest, err := root.Find(args)
	if err != nil || !cmd.HasSubCommands() || takesArguments(cmd) || isCompletionRequest(args) {
		return nil
	}
	cmd.InitDefaultHelpFlag()
	if cmd.ParseFlags(rest) != nil {
		return nil
	}
	if help, _ := cmd.Flags().GetBool("help"); !asked && !help {
		return nil
	}
	return knownCommand(cmd, cmd.Flags().Args())
}

// takesArguments reports whether cmd has arguments of its own, as opposed to only subcommands.
func takesArguments(cmd *cobra.Command) bool { return cmd.Use != cmd.Name() }

// isCompletionRequest reports whether args come from a shell's completion script.
func isCompletionRequest(args []string) bool {
	return len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd)
}

// parentFlagError is for a command that only has subcommands. After an unknown subcommand, that is the error to report.
func parentFlagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
		return knownCommand(cmd, cmd.Flags().Args())
	}
	return flagError(cmd.Flags(), err)
}

// flagError converts a flag parsing error to a usage error, and suggests similar flags for an unknown one.
func flagError(flags *pflag.FlagSet, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || len(unknown.GetSpecifiedName()) < 2 {
		return usagef("%v", err)
	}
	var names []string
	flags.VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
	given := "--" + unknown.GetSpecifiedName()
	meant := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !hasWord(flagSynonyms[name], given) })
	return usagef("%v%s", err, cmp.Or(suggestion(meant), didYouMean(given, slices.Values(names))))
}

// flagError is like the function flagError, but also detects a positional argument that was given as a flag.
func (c *command) flagError(flags *pflag.FlagSet, err error) error {
	var unknown *pflag.NotExistError
	if errors.As(err, &unknown) {
		kind := strings.ToUpper(unknown.GetSpecifiedName())
		for i, place := range []string{"first", "second", "third"} {
			if slices.Contains(c.argKinds(i), kind) {
				return usagef("%v; %s is the %s word, without a flag: %s %s", err, kind, place, c.path(), c.args)
			}
		}
	}
	return flagError(flags, err)
}
