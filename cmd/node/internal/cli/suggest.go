package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
)

// knownCommand validates the arguments of a command that only has subcommands: any argument is an unknown subcommand.
func knownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	parent := strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()))
	hint := commandHint(Commands(), parent, args[0])
	if parent == "" && len(args) > 1 { // "topic create" is read as "topics create"
		hint = cmp.Or(synonymHint(args[0]+"s", args[1]), hint)
	}
	if parent == "" && hasWord("stop shutdown", args[0]) {
		hint = "; stop a node with Ctrl-C, SIGTERM or its service manager"
	}
	return command.Usagef("unknown command %q for %q%s", args[0], cmd.CommandPath(), hint)
}

// commandHint suggests those of commands that the unknown subcommand word of parent may stand for: by its meaning, or
// else by its spelling.
func commandHint(commands []*command.Spec, parent, word string) string {
	var siblings, meant []string
	for _, c := range commands {
		if c.Parent == parent && mayBeTypoOf(word, c.Name) {
			siblings = append(siblings, c.Name)
		}
		if isMeantBy(c, parent, strings.ToLower(word)) {
			meant = append(meant, c.Path())
		}
	}
	return cmp.Or(command.Suggestion(meant), command.DidYouMean(word, slices.Values(siblings)))
}

// removingVerbs are the names of the commands that remove or overwrite something.
const removingVerbs = "del destroy discard disconnect drain forget leave recover remove restore revert revoke scale-down unlink unsubscribe"

// mayBeTypoOf reports whether a similar spelling is a reason to suggest the command name. If that command removes
// something, word must have no other letters, because a question such as "remote" or "recent" is similar too.
func mayBeTypoOf(word, name string) bool {
	isForeign := func(letter rune) bool { return !strings.ContainsRune(name, letter) }
	return !hasWord(removingVerbs, name) || !strings.ContainsFunc(strings.ToLower(word), isForeign)
}

// synonymHint is for a word that a command cannot take as an argument, as in "topics create".
func synonymHint(path, word string) string {
	var meant []string
	for _, c := range Commands() {
		if !isMeantBy(c, path, word) {
			continue
		}
		if c.Path() == path { // as in "backup save FILE"
			return fmt.Sprintf("; leave out %q", word)
		}
		meant = append(meant, c.Path())
	}
	return command.Suggestion(meant)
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
	return command.FlagError(cmd.Flags(), err)
}

// argOrFlagError is like the function argOrFlagError, but also detects a positional argument that was given as a flag.
func argOrFlagError(c *command.Spec, flags *pflag.FlagSet, err error) error {
	var unknown *pflag.NotExistError
	if errors.As(err, &unknown) {
		kind := strings.ToUpper(unknown.GetSpecifiedName())
		for i, place := range []string{"first", "second", "third"} {
			if slices.Contains(argKinds(c, i), kind) {
				return command.Usagef("%v; %s is the %s word, without a flag: %s %s", err, kind, place, c.Path(), c.Args)
			}
		}
	}
	return command.FlagError(flags, err)
}
