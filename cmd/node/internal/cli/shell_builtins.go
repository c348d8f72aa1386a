package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// builtins returns the commands of icestormadmin that exist only in the shell.
func (sh *shell) builtins() []*command {
	return []*command{
		{name: "current", args: "[INSTANCE]", max: 1, shell: true, local: true,
			short: "print, or confirm, the topic manager in use", example: "current", run: sh.runCurrent},
		{name: "replica", args: "[INSTANCE]", max: 1, shell: true, local: true,
			short: "list the live nodes with role and address", example: "replica", run: sh.runReplica},
		{name: "help", args: "[COMMAND]", max: 2, shell: true, local: true,
			short: "list the commands, or explain one", example: "help link", run: sh.runHelp},
		{name: "exit", shell: true, local: true, short: "exit the shell", example: "exit", run: quit},
		{name: "quit", shell: true, local: true, short: "exit the shell", example: "quit", run: quit},
	}
}

func quit(context.Context, *session, *call) error { return errQuit }

func (sh *shell) runCurrent(ctx context.Context, s *session, c *call) error {
	if len(c.args) == 0 {
		s.linef("%s/TopicManager", sh.instanceName(ctx))
		return nil
	}
	return sh.checkInstance(ctx, c.args[0])
}

func (sh *shell) checkInstance(ctx context.Context, name string) error {
	if name != sh.instanceName(ctx) {
		return fmt.Errorf("couldn't find IceStorm service `%s'", name)
	}
	return nil
}

func (sh *shell) runReplica(ctx context.Context, s *session, c *call) error {
	if len(c.args) == 1 {
		if err := sh.checkInstance(ctx, c.args[0]); err != nil {
			return err
		}
	}
	all, err := s.client.Members(ctx)
	if err != nil {
		return err
	}
	s.linef("replica count: %d", len(all))
	for _, m := range all {
		s.linef("%s: %s at %s", m.ID, m.Role, m.Address)
	}
	return nil
}

func (sh *shell) runHelp(_ context.Context, s *session, c *call) error {
	if len(c.args) > 0 {
		return sh.explain(s, strings.Join(c.args, " "))
	}
	sh.list(s, func(c *command) bool { return c.run != nil })
	return nil
}

// list prints the usage and the summary of each command that matches wanted.
func (sh *shell) list(s *session, wanted func(*command) bool) {
	const summaryColumn = 36
	for _, c := range sh.order {
		if wanted(c) {
			fmt.Fprint(s.out, helpRow(strings.TrimSpace(c.path()+" "+c.args), summaryColumn, c.short))
		}
	}
}

func (sh *shell) explain(s *session, name string) error {
	c := sh.commands[name]
	if c == nil {
		parent, word, nested := strings.Cut(name, " ")
		if !nested {
			parent, word = "", name
		}
		return sh.unknown(word, parent)
	}
	s.linef("%s\n%s\n", strings.TrimSpace(c.path()+" "+c.args), verbatim(c.help()))
	if c.run == nil {
		sh.list(s, func(part *command) bool { return part.parent == name })
		s.linef("")
	}
	flags := pflag.NewFlagSet(name, pflag.ContinueOnError)
	flags.SortFlags = false
	c.addFlags(flags, false)
	if flags.HasFlags() {
		s.linef("Flags:\n%s", verbatim(flags.FlagUsagesWrapped(helpWidth)))
	}
	s.linef("Example:\n%s", verbatim(indent(strings.ReplaceAll(c.example, "floe ", ""))))
	return nil
}
