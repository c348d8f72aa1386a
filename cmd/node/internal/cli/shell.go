package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/peterh/liner"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/http/script"
	"floe/transport/textfile"
)

func shellCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "admin", Args: "[FILE]", Max: 1, HasStale: true, HasJSON: true,
			Short: "run icestormadmin commands interactively or from a script",
			Long: `Start a shell that accepts icestormadmin's commands and grammar, and most floe
commands; help lists them. On a terminal it has history and completion. A script
from FILE or stdin prints data only. Errors name the line, and the script
continues unless --stop-on-error is given. Up to 256 consecutive create lines
share a request; if its outcome is unknown, each of them reports that.`,
			Flags: func(f *pflag.FlagSet) {
				f.VarP(&flagvalue.Repeated{Kind: "commands"}, "execute", "e", "run these `COMMANDS`; may be repeated")
				f.Bool("stop-on-error", false, "stop a script at the first error")
			},
			Example: "floe admin < graph.txt\nfloe admin -e 'create A B; link A B 5; links'",
			Run:     runAdmin},
	}
}

func runAdmin(ctx context.Context, s *command.Session, c *command.Call) error {
	given := c.List("execute")
	if len(given) > 0 && len(c.Args) > 0 {
		return command.Usagef("`admin' takes -e or FILE, not both")
	}
	sh := newShell(s, c.Bool("stop-on-error"), c.Flags.Changed("timeout"))
	switch {
	case len(given) > 0:
		return sh.runScript(ctx, strings.NewReader(strings.Join(given, ";")))
	case len(c.Args) > 0 && c.Args[0] != "-":
		f, err := os.Open(c.Args[0])
		if err != nil {
			return err
		}
		defer f.Close()
		return sh.runScript(ctx, textfile.NewReader(f))
	case console.IsTerminal(s.In):
		return sh.runTerminal(ctx)
	}
	return sh.runScript(ctx, textfile.NewReader(s.In))
}

// shell is the interpreter of floe admin.
type shell struct {
	session  *command.Session
	commands map[string]*command.Spec // keyed by command.path
	order    []*command.Spec
	stop     bool // stop a script at its first error
	code     int  // exit code of the first error
	timeout  bool // --timeout was given, so it also applies to slow commands
	instance string
}

func newShell(s *command.Session, stop, timeout bool) *shell {
	inner := *s
	inner.Shell = true
	sh := &shell{session: &inner, commands: map[string]*command.Spec{}, stop: stop, timeout: timeout}
	for _, c := range append(Commands(), sh.builtins()...) {
		if c.Shell {
			sh.commands[c.Path()] = c
			sh.order = append(sh.order, c)
		}
	}
	return sh
}

var errQuit = errors.New("quit")

// report prints a command's error and records its exit code. If err is a failure to read the script, report returns it
// instead, and the shell must stop.
func (sh *shell) report(err error) error {
	var reported *command.ExitError
	var bad *script.Error
	var kind *api.Error
	code := api.ExitRefused
	switch {
	case err == nil:
		return nil
	case errors.As(err, &bad):
		err = errors.New(bad.Text)
	case errors.As(err, &kind):
		code = kind.Kind.Exit()
	case errors.As(err, new(*command.UsageError)), errors.As(err, &reported), command.IsFailure(err):
	default:
		return err
	}
	if reported == nil {
		sh.session.Warn("error", err)
	}
	if sh.code == 0 {
		sh.code = code
	}
	return nil
}

func (sh *shell) execute(ctx context.Context, words script.Command) error {
	c, rest, err := sh.find(words.Words)
	if err != nil {
		return err
	}
	call, flags, err := sh.parse(ctx, c, rest)
	if err != nil {
		return err
	}
	s := *sh.session
	s.JSON = flagvalue.BoolOr(flags, "json", s.JSON)
	defer sh.adaptClient(&s, c, flags)()
	defer s.CloseSelected()
	if err := c.Run(ctx, &s, call); err != nil {
		if errors.Is(err, errQuit) {
			return err
		}
		if errors.Is(err, command.ErrNotConfirmed) { // the other commands of the line still run
			err = fmt.Errorf("%s: %w", strings.TrimSpace(c.Parent+" "+c.Name+" "+strings.Join(call.Args, " ")), err)
		}
		return command.Failure(c.WithHint(&s, call.Args, err))
	}
	return nil
}

// find returns the command named by the first words, and the remaining words.
func (sh *shell) find(words []script.Word) (*command.Spec, []script.Word, error) {
	name := words[0].Text
	c := sh.commands[name]
	if c == nil || words[0].Quoted {
		return nil, nil, sh.unknown(name, "")
	}
	if c.Run != nil {
		return c, words[1:], nil
	}
	if len(words) > 1 && !words[1].Quoted {
		if part := sh.commands[name+" "+words[1].Text]; part != nil {
			return part, words[2:], nil
		}
		return nil, nil, sh.unknown(words[1].Text, name)
	}
	return nil, nil, command.Usagef("`%s' needs a subcommand (type `help %s')", name, name)
}

// unknown returns the usage error for an unknown command or, if parent is set, an unknown subcommand.
func (sh *shell) unknown(word, parent string) error {
	return command.Usagef("unknown command `%s'%s (type `help' for more info)",
		strings.TrimSpace(parent+" "+word), commandHint(sh.order, parent, word))
}

// adaptClient gives s a separate client if the command needs other settings than the shell's: a progress meter and a
// longer timeout, or stale reads. done closes that client.
func (sh *shell) adaptClient(s *command.Session, c *command.Spec, flags *pflag.FlagSet) (done func()) {
	config := s.Config
	config.Stale = flagvalue.BoolOr(flags, "stale", config.Stale)
	if c.Slow && !sh.timeout {
		config.Timeout = command.TimeoutFor(c)
	}
	if c.Local || !c.Slow && config.Stale == s.Config.Stale && config.Timeout == s.Config.Timeout {
		return func() {}
	}
	s.Config = config
	if c.Slow {
		s.StartMeter()
	}
	s.Connect()
	return s.Close
}

// parse separates flags from arguments. An unquoted word that starts with "--" is a flag, and consumes the next word if
// it needs a value. Topic arguments are parsed as in icestormadmin.
func (sh *shell) parse(ctx context.Context, c *command.Spec, words []script.Word) (*command.Call, *pflag.FlagSet, error) {
	flags := pflag.NewFlagSet(c.Name, pflag.ContinueOnError)
	c.AddFlags(flags, false)
	var given, args []string
	for i := 0; i < len(words); i++ {
		w := words[i]
		if w.Quoted || !strings.HasPrefix(w.Text, "--") || len(w.Text) == 2 {
			args = append(args, w.Text)
			continue
		}
		given = append(given, w.Text)
		switch f := flags.Lookup(w.Text[2:]); {
		case f == nil || i+1 == len(words):
		case f.NoOptDefVal == "":
			i++
			given = append(given, words[i].Text)
		case flagvalue.IsOptionalValue(w.Text, words[i+1].Text):
			i++
			given[len(given)-1] += "=" + words[i].Text
		}
	}
	if err := flags.Parse(given); err != nil {
		return nil, nil, fmt.Errorf("`%s': %w", c.Path(), argOrFlagError(c, flags, err))
	}
	asInIceStorm := c.Name == "links" || c.Name == "topics" && !flagvalue.BoolOr(flags, "wide", false)
	if asInIceStorm && len(args) == 1 && args[0] == sh.instanceName(ctx) {
		args = nil // in icestormadmin, this argument names the instance, not a topic
	}
	if err := checkArgs(c, flags, args); err != nil {
		return nil, nil, err
	}
	call := &command.Call{Args: args, Flags: flags, Instances: make([]string, len(args))}
	for i := range args {
		if c.Topic == nil || !c.Topic(i) {
			continue
		}
		if err := sh.topicWord(ctx, c, call, i); err != nil {
			return nil, nil, err
		}
	}
	return call, flags, nil
}

// topicWord parses argument i as [INSTANCE/]TOPIC. Only the target of a link may be in another cluster or Ice server.
// This cluster's own instance name is ignored, unless such a server has it too.
func (sh *shell) topicWord(ctx context.Context, c *command.Spec, call *command.Call, i int) error {
	instance, name, err := script.TopicWord(call.Args[i])
	if err != nil {
		return command.Failure(err)
	}
	if instance != "" && instance != sh.instanceName(ctx) {
		if i != 1 || c.Name != "link" && c.Name != "unlink" {
			return command.Failure(fmt.Errorf("couldn't find IceStorm service `%s'", instance))
		}
		call.Instances[i] = instance
	} else if instance != "" && i == 1 && c.Name == "link" {
		remote, err := sh.linksToNamesake(ctx, call, instance+"/"+name)
		if err != nil {
			return command.Failure(err)
		}
		if remote {
			call.Instances[i] = instance
		}
	}
	call.Args[i] = name
	return nil
}

// linksToNamesake reports whether a link command, whose target has this cluster's instance name, means another server.
func (sh *shell) linksToNamesake(ctx context.Context, call *command.Call, to string) (bool, error) {
	if call.Flags.Changed("at") {
		return true, nil
	}
	if !call.Bool("replace") {
		return false, nil
	}
	links, err := sh.session.Client.TopicLinks(ctx, call.Args[0])
	return slices.ContainsFunc(links, func(l api.Link) bool { return l.To == to && l.Remote == "icestorm" }), err
}

// instanceName returns the IceStorm instance name, which is the category of this cluster's Ice identities.
func (sh *shell) instanceName(ctx context.Context) string {
	if sh.instance == "" {
		if st, err := sh.session.Client.Status(ctx); err == nil {
			sh.instance = st.Instance
		}
	}
	return sh.instance
}

// runTerminal runs the interactive shell.
func (sh *shell) runTerminal(ctx context.Context) error {
	t := newTerminal(sh, ctx)
	sh.session.Prompt = t.prompt
	defer t.close()
	r := script.NewReader(t)
	t.pending = r.Pending
	for ctx.Err() == nil {
		c, err := r.Next()
		if errors.Is(err, liner.ErrPromptAborted) {
			r = script.NewReader(t)
			t.pending = r.Pending
			continue
		}
		if errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
			sh.session.Linef("") // finish the line of the prompt
			return nil
		}
		if err == nil {
			err = sh.execute(ctx, c)
		}
		if errors.Is(err, errQuit) {
			return nil
		}
		if fatal := sh.report(err); fatal != nil {
			return fatal
		}
	}
	return nil
}
