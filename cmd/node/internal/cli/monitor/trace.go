package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

func traceCommands() []*command {
	return []*command{
		{name: "trace", shell: true, short: "trace an event or a message",
			example: "floe trace topic A --cost 3\nfloe trace message --mtype 12050 --subid 7"},
		{parent: "trace", shell: true, name: "topic", args: "TOPIC", min: 1, max: 1, hasJSON: true, hasStale: true,
			topic: firstArg,
			short: "explain who would receive an event, or trace live events",
			long: `Explain what would happen to an event published on a topic at the queried node:
one line for each link and subscriber, with drops so far and their reasons, and
then the links that lead to the topic. For a subject without a topic, list the
subscriptions that match it.

With --next, trace live events on all nodes instead. Events that cross a link
within the cluster are reported at their source topic. Each report names its node
and covers the two seconds after the event. --json prints one object per line.
Exits 1 if no event arrives before the timeout or Ctrl-C.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newNumber(0, math.MinInt32, math.MaxInt32), "cost", "the event's cost")
				f.Var(&list{kind: "pair"}, "context", "`KEY=VALUE` of the event's context; may be repeated")
				nextFlags(f, "events")
			},
			example: "floe trace topic A\nfloe trace topic A --cost 3\nfloe trace topic A --next 5 --for 10m",
			run:     runTraceTopic},
		{parent: "trace", shell: true, name: "message", hasJSON: true, hasStale: true,
			short: "explain how an RMR message is routed, or trace live messages",
			long: `Explain how an RMR message is routed: the route, the owner of its MEID, whether it
is relayed, which endpoints are skipped, and whether the sender has the current
table. Exits 1 if the message has no destination.

With --next, trace live messages that reach any node; the other flags are
then optional filters. Messages sent directly between RMR applications are not
seen. Each report covers the two seconds after the message. --json prints one
object per line. Exits 1 if no message arrives before the timeout or Ctrl-C.`,
			flags: func(f *pflag.FlagSet) {
				queryFlags(f)
				f.Lookup("mtype").Usage = "message type (required without --next)"
				nextFlags(f, "messages")
			},
			example: "floe trace message --mtype 12040 --meid gnb_001_001_0000019b --sender app1:4560\n" +
				"floe trace message --next --mtype 12040 --for 10m",
			run: runTraceMessage},
	}
}

func runTraceTopic(ctx context.Context, s *session, c *call) error {
	if c.flags.Changed("next") {
		return s.traceEvents(ctx, c)
	}
	if err := c.needNext(); err != nil {
		return err
	}
	values, err := contextOf(c)
	if err != nil {
		return err
	}
	trace, err := s.client.TraceTopic(ctx, c.args[0], values)
	if err != nil {
		return err
	}
	return s.print(trace, func() { s.printEach("%s", trace.Why) })
}

func runTraceMessage(ctx context.Context, s *session, c *call) error {
	if c.flags.Changed("next") {
		return s.traceMessages(ctx, c)
	}
	if err := c.needNext(); err != nil {
		return err
	}
	return s.explainRoute(ctx, c, "trace message", s.client.TraceMessage)
}

const (
	// maxNext is the largest value of --next.
	maxNext = 1000
	// maxNextWait is the largest value of --for.
	maxNextWait = time.Hour
)

func nextFlags(f *pflag.FlagSet, what string) {
	f.Var(newNumber(1, 1, maxNext), "next",
		fmt.Sprintf("trace the next `N` live %s, 1 to %d; one without a value", what, maxNext))
	f.Lookup("next").NoOptDefVal = "1"
	f.Var(newDuration(time.Minute), "for", "timeout of --next, at most 1h")
}

// needNext rejects flags that require --next.
func (c *call) needNext() error {
	if c.flags.Changed("for") {
		return usagef("--for needs --next")
	}
	return nil
}

// waitFor returns the validated value of --for.
func (c *call) waitFor() (time.Duration, error) {
	wait := c.duration("for")
	if wait > maxNextWait {
		return 0, usagef("--for %s is longer than %s", c.text("for"), shortDuration(maxNextWait))
	}
	return wait, nil
}

func (s *session) traceEvents(ctx context.Context, c *call) error {
	for _, name := range []string{"cost", "context"} {
		if c.flags.Changed(name) {
			return usagef("--next traces live events: --%s describes a hypothetical one", name)
		}
	}
	wait, err := c.waitFor()
	if err != nil {
		return err
	}
	trace, err := s.client.TraceEvents(ctx, c.args[0], int(c.number("next")), wait)
	if err != nil {
		return err
	}
	return printTrace(ctx, s, c, trace, "event",
		fmt.Sprintf("no event was published on topic %q", c.args[0]),
		"; events that cross a link are traced at their source topic")
}

func (s *session) traceMessages(ctx context.Context, c *call) error {
	wait, err := c.waitFor()
	if err != nil {
		return err
	}
	if err := s.resolveType(ctx, c, "mtype"); err != nil {
		return err
	}
	f := api.MessageFilter{MEID: c.text("meid"), Sender: c.text("sender")}
	for name, into := range map[string]**int32{"mtype": &f.MType, "subid": &f.SubID} {
		if c.flags.Changed(name) {
			*into = new(c.int32(name))
		}
	}
	trace, err := s.client.TraceMessages(ctx, f, int(c.number("next")), wait)
	if err != nil {
		return err
	}
	return printTrace(ctx, s, c, trace, "message", "no matching message arrived", "")
}

// printTrace prints live traces until the requested number has been seen or the time is up. what is "event" or
// "message". If nothing was traced, it returns an error built from none and hint.
func printTrace(ctx context.Context, s *session, c *call, trace *client.Trace, what, none, hint string) error {
	defer trace.Close()
	printCoverage(s, api.TraceCoverage{Untraced: trace.Coverage.Untraced})
	fprintf(s.err, "waiting for %s at %s\n", api.Plural(int(c.number("next")), what), tracedNodes(trace))
	for n := 0; ; {
		line, err := trace.NextOrCoverage()
		if ctx.Err() != nil && n == 0 { // stopped by the user
			return fmt.Errorf("stopped: %s at %s, except possibly in the last 2s", none, tracedNodes(trace))
		}
		if ctx.Err() != nil {
			fprintf(s.err, "stopped after %d of %s; those of the last 2s may be missing\n",
				n, api.Plural(int(c.number("next")), what))
			return nil
		}
		if err != nil {
			return err
		}
		if line.Event != nil || line.Message != nil {
			n++
			if err := printTraced(s, line); err != nil {
				return err
			}
		}
		if line.Missed > 0 {
			fprintf(s.err, "node %s: %s could not be traced\n", cmp.Or(line.Node, trace.Node),
				api.Plural(int(line.Missed), what))
		}
		if line.Coverage != nil {
			printCoverage(s, *line.Coverage)
		}
		switch {
		case line.Ended == "":
		case n == 0:
			return fmt.Errorf("%s at %s within %s%s", none, tracedNodes(trace), c.text("for"), hint)
		case line.Ended == "time":
			fprintf(s.err, "%d of %s arrived within %s\n", n, api.Plural(int(c.number("next")), what), c.text("for"))
			return nil
		default:
			return nil
		}
	}
}

// tracedNodes names the nodes on which a trace runs, or counts them if they are many.
func tracedNodes(trace *client.Trace) string {
	const maxNamed = 7
	nodes := trace.Coverage.Traced
	switch last := len(nodes) - 1; {
	case last < 1:
		return "node " + trace.Node
	case last < maxNamed:
		return "node " + strings.Join(nodes[:last], ", ") + " or " + nodes[last]
	default:
		return fmt.Sprintf("node %s or %d others", trace.Node, last)
	}
}

// printCoverage reports the nodes on which a trace has stopped or started.
func printCoverage(s *session, c api.TraceCoverage) {
	for _, u := range c.Untraced {
		fprintf(s.err, "warning: node %s is not traced: %s\n", u.Node, u.Why)
	}
	for _, node := range c.Traced {
		fprintf(s.err, "node %s is now traced\n", node)
	}
}

// printTraced prints the outcome of one event or message.
func printTraced(s *session, line api.TraceLine) error {
	var why []string
	switch {
	case line.Event != nil && s.json:
		return s.printJSONLine(line.Event)
	case s.json:
		return s.printJSONLine(line.Message)
	case line.Event != nil:
		why = line.Event.Why
	default:
		why = line.Message.Why
	}
	for _, text := range why {
		if _, err := fprintf(s.out, "%s\n", text); err != nil {
			return err
		}
	}
	return nil
}
