package event

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/textfile"
)

// Commands returns floe pub and floe sub.
func Commands() []*command.Spec {
	return []*command.Spec{
		{Name: "pub", Args: "TOPIC [DATA|-]", Max: 2, Topic: command.FirstArg, Shell: true,
			Short: "publish an event, or replay a recording",
			Long: `Publish an event. DATA (- for stdin) reaches Ice subscribers as one
sequence<byte>, or with --ice-string as one string. Without DATA the payload is
empty.

With --subject, TOPIC is a NATS subject that need not name a topic. If it names
none, the event reaches only NATS clients and floe sub --match.

With --lines, each line of stdin becomes one event as soon as it is complete,
in order and over one connection. The line end (LF or CRLF) and a byte order
mark are removed, UTF-16 becomes UTF-8, and an empty line is an empty event.
A refused line stops the command, and the error names it.
If the node fails, the command continues with the next one in --addr. Lines
that were in flight are named on stderr and not sent again; the exit code is
then 3.

With --args or --slice, DATA or each line is a JSON object with the parameters
of the operation that --op names. --args uses the cluster's definitions (floe
slice load), and --slice those in local files.

With --replay, the events that floe sub --json recorded are published again, at
their original pace and on their original topics. TOPIC is then optional, and
redirects them all. An event that was recorded at both ends of a link is
published once. Errors are handled as with --lines.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Number(0, math.MinInt32, math.MaxInt32), "cost",
					"the event's cost; links with a lower cost do not carry it")
				f.Var(&flagvalue.Repeated{Kind: "pair"}, "context", "`KEY=VALUE` of the event's context; may be repeated")
				f.Var(flagvalue.Text("message"), "op", "the operation's `NAME`")
				f.Bool("ice-string", false, "send DATA as one string")
				f.Bool("subject", false, "publish on a subject, even if it has no topic")
				flagvalue.MarkNotInherited(f, "subject")
				f.Bool("lines", false, "publish each line of stdin as one event")
				f.Var(flagvalue.Text(""), "replay", "publish the recording in `FILE`; - for stdin")
				f.Var(newSpeed(), "speed", "`FACTOR` by which to speed up --replay, or max")
				flagvalue.MarkNotInherited(f, "replay")
				flagvalue.MarkNotInherited(f, "speed")
				sliceFlags(f)
			},
			Example: "floe pub A hello --cost 2\ndate | floe pub A -\nseq 1000 | floe pub A --lines\n" +
				"floe pub --subject orders.new hello",
			Run: runPub},
		{Name: "sub", Args: "TOPIC...", Max: -1, Topic: command.EveryArg, HasJSON: true, Shell: true,
			Short: "subscribe to topics and print their events",
			Long: `Print events as they arrive: topic, operation, cost, context and payload,
separated by tabs, or with --json one object per line. Missed events are counted
on stderr. If the node fails and --addr lists others, the command fails over and
says so on stderr; events published meanwhile are lost. Events arrive at most
once, even on a durable topic. In floe admin it needs --count.

On a topic with the policy --latest, its values come first. With --current, the
command prints only those, sorted by key, and exits; its exit code is 1 if there
is none.

With --match, the arguments are NATS patterns: * is one part between dots, and >
is all the rest. They match all topics, including later ones, and subjects
without a topic. Quote them for the shell.

The output of --json is a recording, which floe pub --replay publishes again.
With --recording, the events come from such a file and no node is needed. TOPIC
is then optional.

Unless the output is a terminal, Ctrl-C first writes the events that still wait
at the node. A second Ctrl-C ends that, and counts the rest as missed.

With --args or --slice, the parameters of Ice events are shown as values, with
--json in "args". An event that does not match is shown raw, with the reason.
--args uses the cluster's definitions (floe slice load). It shortens a line to
16 KiB, and with --json leaves out "data". --slice uses local files. If several
interfaces define an operation differently, select one with --interface, or
one for each topic or pattern, as in --interface odo=Odometry,power=Battery.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Number(0, 0, math.MaxInt32), "count", "exit after this many events; 0: never")
				f.Bool("current", false, "print the values of topics with --latest, and exit")
				flagvalue.MarkNotInherited(f, "current")
				f.Var(flagvalue.Text(""), "key", "with --current, print only the values of this `KEY`")
				flagvalue.MarkNotInherited(f, "key")
				f.Bool("match", false, "follow patterns, such as 'orders.*' or '>'")
				flagvalue.MarkNotInherited(f, "match")
				f.Var(flagvalue.Text(""), "recording", "print the events recorded in `FILE`, without a node; - for stdin")
				flagvalue.MarkNotInherited(f, "recording")
				f.Var(flagvalue.Text("floe sub"), "name", "`NAME` of this subscriber in floe clients")
				sliceFlags(f)
			},
			Example: "floe sub A B --count 10\nfloe sub A --addr 10.0.0.1:7480,10.0.0.2:7480\nfloe sub plant.points --current --key door --args",
			Run:     runSub},
	}
}

func runPub(ctx context.Context, s *command.Session, c *command.Call) error {
	definitions, err := loadSlice(c)
	set, flag := argsSetter(c, definitions), "--slice"
	if c.Bool("args") {
		flag = "--args"
	}
	switch {
	case err != nil:
		return err
	case c.Flags.Changed("replay"):
		return runReplay(ctx, s, c, definitions)
	case c.Flags.Changed("speed"):
		return command.Usagef("--speed needs --replay")
	case set != nil && !c.Flags.Changed("op"):
		return command.Usagef("%s needs --op, the operation to call", flag)
	case set != nil && c.Bool("ice-string"):
		return command.Usagef("%s and --ice-string are mutually exclusive", flag)
	}
	p, err := targetOf(c)
	if err != nil {
		return err
	}
	p.Operation, p.AsString = c.Text("op"), c.Bool("ice-string")
	if p.Context, err = ContextOf(c); err != nil {
		return err
	}
	if c.Bool("lines") {
		switch {
		case s.Shell:
			return command.Usagef("--lines is not available in the shell: stdin holds the commands")
		case len(c.Args) == 2 && c.Args[1] != "-":
			return command.Usagef("--lines reads stdin and takes no DATA")
		case set == nil:
			return publishLines(ctx, s, p)
		case definitions != nil:
			if err := setMode(&p, definitions); err != nil { // an unknown operation fails before the first line
				return err
			}
		}
		return publishCalls(ctx, s, p, set)
	}
	if len(c.Args) == 2 {
		if p.Data, err = s.ReadPayload(c.Args[1]); err != nil {
			return err
		}
	} else if !s.Shell && mayHoldData(s.In) { // reading it would take the input of a shell loop
		console.Fprintf(s.Err, "warning: the event is empty, because DATA is missing; give - to read stdin, or '' for no data\n")
	}
	if set != nil {
		if err := set(&p, []byte(textfile.Normalize(string(p.Data)))); err != nil {
			return err
		}
	}
	return suggestCreate(s.Client.Publish(ctx, p))
}

// suggestCreate adds the remedy to the error for a missing topic, unless the node has suggested a similar name.
func suggestCreate(err error) error {
	if e, ok := errors.AsType[*api.Error](err); ok && e.Kind == api.NoSuchTopic && !strings.HasSuffix(e.Message, "?") {
		return fmt.Errorf("%w; create it with floe create", err)
	}
	return err
}

// mayHoldData reports whether in is a pipe, or a file that is not empty.
func mayHoldData(in io.Reader) bool {
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	filled := info.Mode().IsRegular() && info.Size() > 0
	return filled || info.Mode()&os.ModeNamedPipe != 0
}

// targetOf returns an event for the topic or subject that the first argument names.
func targetOf(c *command.Call) (api.Publish, error) {
	switch {
	case len(c.Args) == 0 && c.Bool("subject"):
		return api.Publish{}, command.Usagef("--subject needs a subject as the argument")
	case len(c.Args) == 0:
		return api.Publish{}, command.Usagef("`pub' takes `TOPIC [DATA|-]', not 0 arguments")
	case !c.Bool("subject"):
		return api.Publish{Topic: c.Args[0]}, nil
	case c.Args[0] == "":
		return api.Publish{}, command.Usagef("--subject needs a subject that is not empty")
	}
	return api.Publish{Subject: c.Args[0]}, nil
}

// publishCalls publishes one event for each line of stdin, which has its arguments.
func publishCalls(ctx context.Context, s *command.Session, template api.Publish, set func(*api.Publish, []byte) error) error {
	r := replay{Session: s}
	return r.connectAndRun(ctx, s.In, func(args []byte) (replayStep, error) {
		ev := template
		return replayStep{event: &ev}, set(&ev, args)
	})
}

// ContextOf builds an event's context from --context and --cost.
func ContextOf(c *command.Call) (map[string]string, error) {
	out := map[string]string{}
	for _, pair := range c.List("context") {
		key, v, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, command.Usagef("--context %q is not KEY=VALUE", pair)
		}
		if earlier, twice := out[key]; twice && earlier != v {
			return nil, command.Usagef("--context gives the key %q two values; remove one", key)
		}
		out[key] = v
	}
	if !c.Flags.Changed("cost") {
		return out, nil
	}
	if _, twice := out["cost"]; twice {
		return nil, command.Usagef("--cost and --context cost=... are mutually exclusive")
	}
	out["cost"] = c.Text("cost")
	return out, nil
}
