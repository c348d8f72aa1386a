package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
)

// builtins returns the commands of icestormadmin that exist only in the shell.
func (sh *shell) builtins() []*command.Spec {
	return []*command.Spec{
		{Name: "current", Args: "[INSTANCE]", Max: 1, Shell: true, Local: true,
			Short: "print, or confirm, the topic manager in use", Example: "current", Run: sh.runCurrent},
		{Name: "replica", Args: "[INSTANCE]", Max: 1, Shell: true, Local: true,
			Short: "list the live nodes with role and address", Example: "replica", Run: sh.runReplica},
		{Name: "help", Args: "[COMMAND]", Max: 2, Shell: true, Local: true,
			Short: "list the commands, or explain one", Example: "help link", Run: sh.runHelp},
		{Name: "exit", Shell: true, Local: true, Short: "exit the shell", Example: "exit", Run: quit},
		{Name: "quit", Shell: true, Local: true, Short: "exit the shell", Example: "quit", Run: quit},
	}
}

func quit(context.Context, *command.Session, *command.Call) error { return errQuit }

func (sh *shell) runCurrent(ctx context.Context, s *command.Session, c *command.Call) error {
	if len(c.Args) == 0 {
		s.Linef("%s/TopicManager", sh.instanceName(ctx))
		return nil
	}
	return sh.checkInstance(ctx, c.Args[0])
}

func (sh *shell) checkInstance(ctx context.Context, name string) error {
	if name != sh.instanceName(ctx) {
		return fmt.Errorf("couldn't find IceStorm service `%s'", name)
	}
	return nil
}

func (sh *shell) runReplica(ctx context.Context, s *command.Session, c *command.Call) error {
	if len(c.Args) == 1 {
		if err := sh.checkInstance(ctx, c.Args[0]); err != nil {
			return err
		}
	}
	all, err := s.Client.Members(ctx)
	if err != nil {
		return err
	}
	s.Linef("replica count: %d", len(all))
	for _, m := range all {
		s.Linef("%s: %s at %s", m.ID, m.Role, m.Address)
	}
	return nil
}

func (sh *shell) runHelp(_ context.Context, s *command.Session, c *command.Call) error {
	if len(c.Args) > 0 {
		return sh.explain(s, strings.Join(c.Args, " "))
	}
	sh.list(s, func(c *command.Spec) bool { return c.Run != nil })
	return nil
}

// list prints the usage and the summary of each command that matches wanted.
func (sh *shell) list(s *command.Session, wanted func(*command.Spec) bool) {
	const summaryColumn = 36
	for _, c := range sh.order {
		if wanted(c) {
			fmt.Fprint(s.Out, helpRow(strings.TrimSpace(c.Path()+" "+c.Args), summaryColumn, c.Short))
		}
	}
}

func (sh *shell) explain(s *command.Session, name string) error {
	c := sh.commands[name]
	if c == nil {
		parent, word, nested := strings.Cut(name, " ")
		if !nested {
			parent, word = "", name
		}
		return sh.unknown(word, parent)
	}
	s.Linef("%s\n%s\n", strings.TrimSpace(c.Path()+" "+c.Args), console.Verbatim(longHelp(c)))
	if c.Run == nil {
		sh.list(s, func(part *command.Spec) bool { return part.Parent == name })
		s.Linef("")
	}
	flags := pflag.NewFlagSet(name, pflag.ContinueOnError)
	flags.SortFlags = false
	c.AddFlags(flags, false)
	if flags.HasFlags() {
		s.Linef("Flags:\n%s", console.Verbatim(flags.FlagUsagesWrapped(helpWidth)))
	}
	s.Linef("Example:\n%s", console.Verbatim(indent(strings.ReplaceAll(c.Example, "floe ", ""))))
	return nil
}
