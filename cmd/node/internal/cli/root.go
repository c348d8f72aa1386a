package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// rootSummary begins both the help of floe itself and the reference.
const rootSummary = `floe is a highly available publish/subscribe broker and route manager. It passes
events between topics that are joined by links with costs. It replaces ZeroC
IceStorm and the O-RAN route manager (rtmgr), and NATS clients share its topics.`

const rootExample = `  floe start                  # in a terminal of its own
  floe create A B C
  floe link A B 5
  floe link A C 1
  floe sub A B C              # in a terminal of its own
  floe pub A --cost 2 hello   # reaches A and B; too costly for the link to C`

// rootHelp follows rootSummary in the reference.
const rootHelp = `Start a node with floe start; the other commands talk to a running one. Most flags
can also be set as FLOE_NAME in the environment (--queue-bytes is
FLOE_QUEUE_BYTES) or as a key in the TOML file of --config. Flags override the
environment, which overrides the file.

Exit codes: 0 done, 1 refused or failed, 2 usage, 3 outcome unknown, 4 no quorum,
node not ready, no node reachable, or timeout, 5 no disk space, 6 disk failure
with --on-storage-error=exit, 7 differences with --detailed-exit-code.`

// newRoot builds the cobra command tree.
func newRoot(std stdio) *cobra.Command {
	root := &cobra.Command{
		Use:           "floe",
		Short:         "a highly available publish/subscribe broker and route manager",
		Long:          rootSummary,
		Example:       rootExample,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          knownCommand,
		RunE:          runRoot,
	}
	root.CompletionOptions.DisableDefaultCmd = true
	// Cobra's own flag would need a template. Templates call methods by name, so the linker could drop no unused method.
	root.Flags().BoolP("version", "v", false, "version for floe")
	root.SetIn(std.in)
	root.SetOut(std.out)
	root.SetErr(std.err)
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) { fmt.Fprint(cmd.OutOrStdout(), helpText(cmd)) })
	root.SetFlagErrorFunc(parentFlagError)
	root.PersistentFlags().Var(newText(""), "config", "TOML `FILE` with settings")
	parents := map[string]*cobra.Command{"": root}
	for _, c := range commandTable() {
		add(parents, c, std)
	}
	return root
}

func runRoot(cmd *cobra.Command, _ []string) error {
	if !flagBool(cmd.Flags(), "version", false) {
		return cmd.Help()
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), currentVersions().String())
	return err
}

// add creates the cobra command for c and adds it to its parent.
func add(parents map[string]*cobra.Command, c *command, std stdio) {
	cmd := &cobra.Command{
		Use:     strings.TrimSpace(c.name + " " + c.args),
		Short:   c.short,
		Long:    c.help(),
		Example: indent(c.example),
		Args:    func(cmd *cobra.Command, args []string) error { return c.checkArgs(cmd.Flags(), args) },
	}
	parents[c.parent].AddCommand(cmd)
	parents[c.path()] = cmd
	if c.run == nil {
		cmd.Args = knownCommand
		cmd.RunE = func(cmd *cobra.Command, _ []string) error {
			return usagef("%s needs a subcommand", cmd.CommandPath())
		}
		return
	}
	cmd.Flags().SortFlags = false
	c.addFlags(cmd.Flags(), true)
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return c.flagError(cmd.Flags(), err) })
	cmd.ValidArgsFunction = c.completer(std)
	c.completeFlags(cmd, std)
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if c.name != "start" { // floe start logs these warnings instead
			warnUnknownEnv(std)
		}
		if c.ownSettings {
			return nil
		}
		return loadSettings(cmd, std)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.runOnce(cmd.Context(), std, cmd.Flags(), args)
	}
}

// runOnce runs a command outside the shell, in a session of its own.
func (c *command) runOnce(ctx context.Context, std stdio, flags *pflag.FlagSet, args []string) error {
	s, err := newSession(std, c, flags)
	if err != nil {
		return err
	}
	defer s.close()
	if err := c.run(ctx, s, &call{args: args, flags: flags}); err != nil {
		return failure{c.withHint(s, args, err)}
	}
	return nil
}

func indent(text string) string {
	return "  " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n  ")
}

// protectNegativeNumbers keeps pflag from parsing an argument such as -3 as a flag. If there is one, it reorders the
// command line to the flags, then "--", then the arguments.
func protectNegativeNumbers(root *cobra.Command, args []string) []string {
	cmd, rest, err := root.Find(args)
	if err != nil || cmd == root {
		return args
	}
	path := args[:len(args)-len(rest)]
	flags, names, moved := splitArgs(cmd, rest)
	if !moved {
		return args
	}
	out := append(append([]string{}, path...), flags...)
	return append(append(out, "--"), names...)
}

func splitArgs(cmd *cobra.Command, args []string) (flags, names []string, moved bool) {
	for i := 0; i < len(args); i++ {
		a := args[i]
		switch {
		case a == "--":
			return flags, append(names, args[i+1:]...), moved
		case isNegative(a):
			names, moved = append(names, a), true
		case len(a) > 1 && a[0] == '-':
			flags = append(flags, a)
			if takesNext(cmd, a) && i+1 < len(args) {
				i++
				flags = append(flags, args[i])
			}
		default:
			names = append(names, a)
		}
	}
	return flags, names, moved
}

// joinOptionalValues rewrites "--flag value" to "--flag=value" for flags whose value is optional. pflag would otherwise
// treat the value as an argument.
func joinOptionalValues(args []string) []string {
	out := make([]string, 0, len(args))
	for i := 0; i < len(args); i++ {
		if args[i] == "--" {
			return append(out, args[i:]...)
		}
		if i+1 < len(args) && isOptionalValue(args[i], args[i+1]) {
			out = append(out, args[i]+"="+args[i+1])
			i++
			continue
		}
		out = append(out, args[i])
	}
	return out
}

// isOptionalValue reports whether word is a value for flag, and flag is one whose value is optional.
func isOptionalValue(flag, word string) bool {
	switch flag {
	case "--insecure":
		return newInsecure().Set(word) == nil
	case "--next": // anything that starts like a number, so that "5x" is reported as an invalid value
		digits := strings.TrimPrefix(word, "-")
		return digits != "" && digits[0] >= '0' && digits[0] <= '9'
	}
	return false
}

func isNegative(a string) bool {
	return len(a) > 1 && a[0] == '-' && strings.Trim(a[1:], "0123456789") == ""
}

// takesNext reports whether the flag a consumes the next argument as its value.
func takesNext(cmd *cobra.Command, a string) bool {
	if strings.Contains(a, "=") {
		return false
	}
	name := strings.TrimLeft(a, "-")
	f := cmd.Flag(name)
	if !strings.HasPrefix(a, "--") {
		f = cmd.Flags().ShorthandLookup(name[:1])
		if len(name) > 1 {
			return false
		}
	}
	return f != nil && f.NoOptDefVal == ""
}

// timeoutFor returns a command's default timeout.
func timeoutFor(c *command) time.Duration {
	if c.slow {
		return 60 * time.Second
	}
	return 5 * time.Second
}

func (c *command) help() string {
	if c.long == "" {
		return strings.ToUpper(c.short[:1]) + c.short[1:] + "."
	}
	return strings.TrimSpace(c.long)
}

func (c *command) checkArgs(flags *pflag.FlagSet, args []string) error {
	if f := flags.Lookup("next"); f != nil && f.Changed && len(args) > c.max {
		return usagef("--next takes a number from 1 to %d, got %q", maxNext, args[len(args)-1])
	}
	if c.max == 0 && len(args) > 0 {
		return usagef("`%s' takes no arguments, got %q%s", c.path(), args[0], synonymHint(c.path(), args[0]))
	}
	if len(args) < c.min || c.max >= 0 && len(args) > c.max {
		count, hint := fmt.Sprintf("%d arguments", len(args)), ""
		if len(args) > 0 {
			hint = synonymHint(c.path(), args[0])
		}
		if len(args) == 1 {
			count = "1 argument"
		}
		return usagef("`%s' takes `%s', not %s%s", c.path(), c.args, count, hint)
	}
	return nil
}
