package cli

import (
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/routing"
)

// didYouMean ends a refusal of an unknown word with the known ones that are
// spelled almost like it; "" where there are none.
func didYouMean(word string, known iter.Seq[string]) string {
	near := routing.Near(word, known)
	if len(near) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(near[:min(len(near), 3)], " or ") + "?"
}

// knownCommand refuses what stands where one of the commands below should.
func knownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
	}
	return usagef("unknown command %q for %q%s", args[0], cmd.CommandPath(), didYouMean(args[0], slices.Values(names)))
}

// helpOfNothing refuses to help with a command that is not there: cobra would
// show the help of the commands above as if nothing were wrong.
func helpOfNothing(root *cobra.Command, args []string) error {
	root.InitDefaultHelpCmd()
	asked := len(args) > 0 && args[0] == "help"
	if asked {
		args = args[1:]
	}
	cmd, rest, err := root.Find(args)
	if err != nil || !cmd.HasSubCommands() || completes(args) {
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

// completes tells whether a shell asks what may stand in a command line.
func completes(args []string) bool {
	return len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd)
}

// flagError is the refusal of a flag.
func flagError(flags *pflag.FlagSet, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || len(unknown.GetSpecifiedName()) < 2 {
		return usagef("%v", err)
	}
	var names []string
	flags.VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
	return usagef("%v%s", err, didYouMean("--"+unknown.GetSpecifiedName(), slices.Values(names)))
}

// flagError also says where what was given as a flag is one of the arguments.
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
