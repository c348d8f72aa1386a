package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/peterh/liner"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/textfile"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

func shellCommands() []*command {
	return []*command{
		{name: "admin", args: "[FILE]", max: 1, hasStale: true, hasJSON: true,
			short: "run icestormadmin commands interactively or from a script",
			long: `Start a shell that accepts icestormadmin's commands and grammar, and most floe
commands; help lists them. On a terminal it has history and completion. A script
from FILE or stdin prints data only. Errors name the line, and the script
continues unless --stop-on-error is given. Up to 256 consecutive create lines
share a request; if its outcome is unknown, each of them reports that.`,
			flags: func(f *pflag.FlagSet) {
				f.VarP(&list{kind: "commands"}, "execute", "e", "run these `COMMANDS`; may be repeated")
				f.Bool("stop-on-error", false, "stop a script at the first error")
			},
			example: "floe admin < graph.txt\nfloe admin -e 'create A B; link A B 5; links'",
			run:     runAdmin},
	}
}

func runAdmin(ctx context.Context, s *session, c *call) error {
	given := c.list("execute")
	if len(given) > 0 && len(c.args) > 0 {
		return usagef("`admin' takes -e or FILE, not both")
	}
	sh := newShell(s, c.bool("stop-on-error"), c.flags.Changed("timeout"))
	switch {
	case len(given) > 0:
		return sh.runScript(ctx, strings.NewReader(strings.Join(given, ";")))
	case len(c.args) > 0 && c.args[0] != "-":
		f, err := os.Open(c.args[0])
		if err != nil {
			return err
		}
		defer f.Close()
		return sh.runScript(ctx, textfile.NewReader(f))
	case isTerminal(s.in):
		return sh.runTerminal(ctx)
	}
	return sh.runScript(ctx, textfile.NewReader(s.in))
}

// shell is the interpreter of floe admin.
type shell struct {
	session  *session
	commands map[string]*command // keyed by command.path
	order    []*command
	stop     bool // stop a script at its first error
	code     int  // exit code of the first error
	timeout  bool // --timeout was given, so it also applies to slow commands
	instance string
	// olderNode is set once a node has turned out to lack the endpoint that creates several topics.
	olderNode   bool
	singleLinks bool // the node cannot change several links in one request
}

func newShell(s *session, stop, timeout bool) *shell {
	inner := *s
	inner.shell = true
	sh := &shell{session: &inner, commands: map[string]*command{}, stop: stop, timeout: timeout}
	for _, c := range append(commandTable(), sh.builtins()...) {
		if c.shell {
			sh.commands[c.path()] = c
			sh.order = append(sh.order, c)
		}
	}
	return sh
}

var errQuit = errors.New("quit")

// report prints a command's error and records its exit code. If err is a failure to read the script, report returns it
// instead, and the shell must stop.
func (sh *shell) report(err error) error {
	var reported *exitError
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
	case errors.As(err, new(*usageError)), errors.As(err, &reported), errors.As(err, new(failure)):
	default:
		return err
	}
	if reported == nil {
		sh.session.warn("error", err)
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
	s.json = flagBool(flags, "json", s.json)
	defer sh.adaptClient(&s, c, flags)()
	defer s.closeSelected()
	if err := c.run(ctx, &s, call); err != nil {
		if errors.Is(err, errQuit) {
			return err
		}
		if errors.Is(err, errNotConfirmed) { // the other commands of the line still run
			err = fmt.Errorf("%s: %w", strings.TrimSpace(c.parent+" "+c.name+" "+strings.Join(call.args, " ")), err)
		}
		return failure{c.withHint(&s, call.args, err)}
	}
	return nil
}

// find returns the command named by the first words, and the remaining words.
func (sh *shell) find(words []script.Word) (*command, []script.Word, error) {
	name := words[0].Text
	c := sh.commands[name]
	if c == nil || words[0].Quoted {
		return nil, nil, sh.unknown(name, "")
	}
	if c.run != nil {
		return c, words[1:], nil
	}
	if len(words) > 1 && !words[1].Quoted {
		if part := sh.commands[name+" "+words[1].Text]; part != nil {
			return part, words[2:], nil
		}
		return nil, nil, sh.unknown(words[1].Text, name)
	}
	return nil, nil, usagef("`%s' needs a subcommand (type `help %s')", name, name)
}

// unknown returns the usage error for an unknown command or, if parent is set, an unknown subcommand.
func (sh *shell) unknown(word, parent string) error {
	return usagef("unknown command `%s'%s (type `help' for more info)",
		strings.TrimSpace(parent+" "+word), commandHint(sh.order, parent, word))
}

// adaptClient gives s a separate client if the command needs other settings than the shell's: a progress meter and a
// longer timeout, or stale reads. done closes that client.
func (sh *shell) adaptClient(s *session, c *command, flags *pflag.FlagSet) (done func()) {
	config := s.config
	config.Stale = flagBool(flags, "stale", config.Stale)
	if c.slow && !sh.timeout {
		config.Timeout = timeoutFor(c)
	}
	if c.local || !c.slow && config.Stale == s.config.Stale && config.Timeout == s.config.Timeout {
		return func() {}
	}
	s.config = config
	if c.slow {
		s.startMeter()
	}
	s.connect()
	return s.close
}

func flagBool(flags *pflag.FlagSet, name string, fallback bool) bool {
	f := flags.Lookup(name)
	if f == nil || !f.Changed {
		return fallback
	}
	return f.Value.String() == "true"
}

// parse separates flags from arguments. An unquoted word that starts with "--" is a flag, and consumes the next word if
// it needs a value. Topic arguments are parsed as in icestormadmin.
func (sh *shell) parse(ctx context.Context, c *command, words []script.Word) (*call, *pflag.FlagSet, error) {
	flags := pflag.NewFlagSet(c.name, pflag.ContinueOnError)
	c.addFlags(flags, false)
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
		case isOptionalValue(w.Text, words[i+1].Text):
			i++
			given[len(given)-1] += "=" + words[i].Text
		}
	}
	if err := flags.Parse(given); err != nil {
		return nil, nil, fmt.Errorf("`%s': %w", c.path(), c.flagError(flags, err))
	}
	if (c.name == "topics" || c.name == "links") && len(args) == 1 && args[0] == sh.instanceName(ctx) {
		args = nil // in icestormadmin, this argument names the instance, not a topic
	}
	if err := c.checkArgs(flags, args); err != nil {
		return nil, nil, err
	}
	call := &call{args: args, flags: flags, instances: make([]string, len(args))}
	for i := range args {
		if c.topic == nil || !c.topic(i) {
			continue
		}
		if err := sh.topicWord(ctx, c, call, i); err != nil {
			return nil, nil, err
		}
	}
	return call, flags, nil
}

// topicWord parses argument i as [INSTANCE/]TOPIC. This cluster's own instance name is ignored. Any other refers to
// another cluster, which is allowed only for the target of a link.
func (sh *shell) topicWord(ctx context.Context, c *command, call *call, i int) error {
	instance, name, err := script.TopicWord(call.args[i])
	if err != nil {
		return failure{err}
	}
	if instance != "" && instance != sh.instanceName(ctx) {
		if i != 1 || c.name != "link" && c.name != "unlink" {
			return failure{fmt.Errorf("couldn't find IceStorm service `%s'", instance)}
		}
		call.instances[i] = instance
	}
	call.args[i] = name
	return nil
}

// instanceName returns the IceStorm instance name, which is the category of this cluster's Ice identities.
func (sh *shell) instanceName(ctx context.Context) string {
	if sh.instance == "" {
		if st, err := sh.session.client.Status(ctx); err == nil {
			sh.instance = st.Instance
		}
	}
	return sh.instance
}

// runTerminal runs the interactive shell.
func (sh *shell) runTerminal(ctx context.Context) error {
	t := newTerminal(sh, ctx)
	sh.session.prompt = t.prompt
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
			sh.session.linef("") // finish the line of the prompt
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
