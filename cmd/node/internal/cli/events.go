package cli

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

// payloadLimit is the size limit of a payload read from stdin, in bytes.
const payloadLimit = 16 << 20

func eventCommands() []*command {
	return []*command{
		{name: "pub", args: "TOPIC [DATA|-]", min: 1, max: 2, topic: firstArg, shell: true,
			short: "publish an event",
			long: `Publish an event. DATA (- for stdin) reaches Ice subscribers as one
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
then 3.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newNumber(0, math.MinInt32, math.MaxInt32), "cost",
					"the event's cost; links with a lower cost do not carry it")
				f.Var(&list{kind: "pair"}, "context", "`KEY=VALUE` of the event's context; may be repeated")
				f.Var(newText("message"), "op", "the operation's `NAME`")
				f.Bool("ice-string", false, "send DATA as one string")
				f.Bool("subject", false, "publish on a subject, even if it has no topic")
				markNotInherited(f, "subject")
				f.Bool("lines", false, "publish each line of stdin as one event")
			},
			example: "floe pub A hello --cost 2\ndate | floe pub A -\nseq 1000 | floe pub A --lines\n" +
				"floe pub --subject orders.new hello",
			run: runPub},
		{name: "sub", args: "TOPIC...", min: 1, max: -1, topic: everyArg, hasJSON: true, shell: true,
			short: "subscribe to topics and print their events",
			long: `Print events as they arrive: topic, operation, cost, context and payload,
separated by tabs, or with --json one object per line. Missed events are counted
on stderr. If the node fails and --addr lists others, the command fails over and
says so on stderr; events published meanwhile are lost. In the shell it needs
--count.

With --match, the arguments are NATS patterns: * is one part between dots, and >
is all the rest. They match all topics, including later ones, and subjects
without a topic. Quote them for the shell.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newNumber(0, 0, math.MaxInt32), "count", "exit after this many events; 0: never")
				f.Bool("match", false, "follow patterns, such as 'orders.*' or '>'")
				markNotInherited(f, "match")
				f.Var(newText("floe sub"), "name", "`NAME` of this subscriber in floe clients")
			},
			example: "floe sub A B --count 10\nfloe sub A --addr 10.0.0.1:7480,10.0.0.2:7480",
			run:     runSub},
	}
}

func runPub(ctx context.Context, s *session, c *call) error {
	p := api.Publish{Topic: c.args[0], Operation: c.text("op"), AsString: c.bool("ice-string")}
	if c.bool("subject") {
		if p.Topic, p.Subject = "", p.Topic; p.Subject == "" {
			return usagef("--subject needs a subject that is not empty")
		}
	}
	var err error
	if p.Context, err = contextOf(c); err != nil {
		return err
	}
	if c.bool("lines") {
		switch {
		case s.shell:
			return usagef("--lines is not available in the shell: stdin holds the commands")
		case len(c.args) == 2 && c.args[1] != "-":
			return usagef("--lines reads stdin and takes no DATA")
		}
		return s.publishLines(ctx, p)
	}
	if len(c.args) == 2 {
		if p.Data, err = s.payload(c.args[1]); err != nil {
			return err
		}
	}
	return s.client.Publish(ctx, p)
}

// contextOf builds an event's context from --context and --cost.
func contextOf(c *call) (map[string]string, error) {
	out := map[string]string{}
	for _, pair := range c.list("context") {
		key, v, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, usagef("--context %q is not KEY=VALUE", pair)
		}
		out[key] = v
	}
	if !c.flags.Changed("cost") {
		return out, nil
	}
	if _, twice := out["cost"]; twice {
		return nil, usagef("--cost and --context cost=... are mutually exclusive")
	}
	out["cost"] = c.text("cost")
	return out, nil
}

func (s *session) payload(arg string) ([]byte, error) {
	if arg != "-" {
		return []byte(arg), nil
	}
	if s.shell {
		return nil, errShellInput
	}
	b, err := io.ReadAll(io.LimitReader(s.in, payloadLimit+1))
	if err == nil && len(b) > payloadLimit {
		err = fmt.Errorf("more than %d bytes on stdin", payloadLimit)
	}
	return b, err
}

func runSub(ctx context.Context, s *session, c *call) error {
	limit := int(c.number("count"))
	if s.shell && limit == 0 {
		return usagef("in the shell `sub' needs --count, as it would never end")
	}
	to := client.Subscription{Topics: c.args, Name: c.text("name")}
	if c.bool("match") {
		to.Topics, to.Patterns = nil, c.args
	}
	stream, err := s.client.SubscribeTo(ctx, to)
	if err != nil {
		return err
	}
	defer stream.Close()
	fprintf(s.err, "subscribed to %s\n", strings.Join(c.args, ", "))
	return s.printEvents(ctx, stream, limit)
}

func (s *session) printEvents(ctx context.Context, stream *client.Stream, limit int) error {
	var missed uint64
	defer func() {
		if missed > 0 {
			fprintf(s.err, "missed %s in all\n", api.Plural(int(missed), "event"))
		}
	}()
	for n := 0; limit == 0 || n < limit; {
		ev, err := stream.Next()
		if ctx.Err() != nil {
			return nil // stopped by the user
		}
		if err != nil {
			return err
		}
		if ev.Missed > 0 {
			missed += ev.Missed
			fprintf(s.err, "missed %s\n", api.Plural(int(ev.Missed), "event"))
		}
		if ev.Gap != "" {
			fprintf(s.err, "events may be missing: %s\n", ev.Gap)
		}
		if ev.Received != nil {
			n++
			if err := s.printEvent(ev.Received); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *session) printEvent(ev *api.Received) error {
	if s.json {
		return s.printJSONLine(ev)
	}
	_, err := fprintf(s.out, "%s\t%s\t%d\t%s\t%s\n",
		ev.Topic, ev.Operation, ev.Cost, contextText(ev.Context), s.data(payloadText(ev)))
	return err
}

// payloadText formats an event's payload as one line.
func payloadText(ev *api.Received) string {
	if ev.Encapsulation {
		return fmt.Sprintf("encapsulation:%x", ev.Data)
	}
	return lineText(ev.Data)
}

// lineText returns b unchanged if it is a single line of text, and in hexadecimal otherwise.
func lineText(b []byte) string {
	if !utf8.Valid(b) || strings.ContainsFunc(string(b), func(r rune) bool { return r < ' ' && r != '\t' }) {
		return fmt.Sprintf("hex:%x", b)
	}
	return string(b)
}
