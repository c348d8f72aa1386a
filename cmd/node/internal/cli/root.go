package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/monitor"
	"floe/cmd/node/internal/cli/node"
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
func newRoot(std command.Process) *cobra.Command {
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
	root.SetIn(std.In)
	root.SetOut(std.Out)
	root.SetErr(std.Err)
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) { fmt.Fprint(cmd.OutOrStdout(), helpText(cmd)) })
	root.SetFlagErrorFunc(parentFlagError)
	node.AddConfigFlag(root.PersistentFlags())
	parents := map[string]*cobra.Command{"": root}
	for _, c := range Commands() {
		add(parents, c, std)
	}
	return root
}

func runRoot(cmd *cobra.Command, _ []string) error {
	if !flagvalue.BoolOr(cmd.Flags(), "version", false) {
		return cmd.Help()
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), currentVersions().String())
	return err
}

// add creates the cobra command for c and adds it to its parent.
func add(parents map[string]*cobra.Command, c *command.Spec, std command.Process) {
	cmd := &cobra.Command{
		Use:     strings.TrimSpace(c.Name + " " + c.Args),
		Short:   c.Short,
		Long:    longHelp(c),
		Example: indent(c.Example),
		Args:    func(cmd *cobra.Command, args []string) error { return checkArgs(c, cmd.Flags(), args) },
	}
	parents[c.Parent].AddCommand(cmd)
	parents[c.Path()] = cmd
	if c.Run == nil {
		cmd.Args = knownCommand
		cmd.RunE = func(cmd *cobra.Command, _ []string) error {
			var names []string
			for _, sub := range cmd.Commands() {
				names = append(names, sub.Name())
			}
			slices.Sort(names)
			return command.Usagef("%s needs a subcommand: %s", cmd.CommandPath(), strings.Join(names, ", "))
		}
		return
	}
	cmd.Flags().SortFlags = false
	c.AddFlags(cmd.Flags(), true)
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return argOrFlagError(c, cmd.Flags(), err) })
	cmd.ValidArgsFunction = completer(c, std)
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if c.Name != "start" { // floe start logs these warnings instead
			node.WarnUnknownEnv(std)
		}
		if c.OwnSettings {
			return nil
		}
		return node.LoadSettings(cmd, std)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return runOnce(cmd.Context(), c, std, cmd.Flags(), args)
	}
}

// runOnce runs a command outside the shell, in a session of its own.
func runOnce(ctx context.Context, c *command.Spec, std command.Process, flags *pflag.FlagSet, args []string) error {
	s, err := command.NewSession(std, c, flags)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := c.Run(ctx, s, &command.Call{Args: args, Flags: flags}); err != nil {
		return command.Failure(c.WithHint(s, args, err))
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
	path := strings.Fields(cmd.CommandPath())[1:]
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

// isNegative reports whether a begins like a negative number, such as -18.5 or -.5. No flag does.
func isNegative(a string) bool {
	number, negative := strings.CutPrefix(a, "-")
	number = strings.TrimPrefix(number, ".")
	return negative && number != "" && '0' <= number[0] && number[0] <= '9'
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

func longHelp(c *command.Spec) string {
	if c.Long == "" {
		return strings.ToUpper(c.Short[:1]) + c.Short[1:] + "."
	}
	return strings.TrimSpace(c.Long)
}

func checkArgs(c *command.Spec, flags *pflag.FlagSet, args []string) error {
	if f := flags.Lookup("next"); f != nil && f.Changed && len(args) > c.Max {
		return command.Usagef("--next takes a number from 1 to %d, got %q", monitor.MaxNext, args[len(args)-1])
	}
	if c.Path() == "topics" && !flagvalue.BoolOr(flags, "wide", false) && len(args) > 0 {
		return command.Usagef("`%s' takes no arguments without --wide, got %q%s", c.Path(), args[0], synonymHint(c.Path(), args[0]))
	}
	if c.Max == 0 && len(args) > 0 {
		return command.Usagef("`%s' takes no arguments, got %q%s", c.Path(), args[0], synonymHint(c.Path(), args[0]))
	}
	if len(args) < c.Min || c.Max >= 0 && len(args) > c.Max {
		count, hint := fmt.Sprintf("%d arguments", len(args)), ""
		if len(args) > 0 {
			hint = synonymHint(c.Path(), args[0])
		}
		if c.Path() == "link" && flags.Changed("at") && len(args) > c.Max {
			hint = `; write --at "ADDRESS", with the space and the quotes`
		}
		if len(args) == 1 {
			count = "1 argument"
		}
		return command.Usagef("`%s' takes `%s', not %s%s", c.Path(), c.Args, count, hint)
	}
	return nil
}
