package monitor

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/event"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/rmr"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// TraceCommands returns floe trace and its subcommands.
func TraceCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "trace", Shell: true, Short: "trace an event or a message",
			Example: "floe trace topic A --cost 3\nfloe trace message --mtype 12050 --subid 7"},
		{Parent: "trace", Shell: true, Name: "topic", Args: "TOPIC", Min: 1, Max: 1, HasJSON: true, HasStale: true,
			Topic: command.FirstArg,
			Short: "explain who would receive an event, or trace live events",
			Long: `Explain what would happen to an event published on a topic at the queried node:
one line for each link and subscriber, with drops so far and their reasons, and
then the links that lead to the topic. For a subject without a topic, list the
subscriptions that match it.

With --next, trace live events on all nodes instead. Events that cross a link
within the cluster are reported at their source topic. Each report names its node
and covers the two seconds after the event. --json prints one object per line.
Exits 1 if no event arrives before the timeout or Ctrl-C.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Number(0, math.MinInt32, math.MaxInt32), "cost", "the event's cost")
				f.Var(&flagvalue.Repeated{Kind: "pair"}, "context", "`KEY=VALUE` of the event's context; may be repeated")
				nextFlags(f, "events")
			},
			Example: "floe trace topic A\nfloe trace topic A --cost 3\nfloe trace topic A --next 5 --for 10m",
			Run:     runTraceTopic},
		{Parent: "trace", Shell: true, Name: "message", HasJSON: true, HasStale: true,
			Short: "explain how an RMR message is routed, or trace live messages",
			Long: `Explain how an RMR message is routed: the route, the owner of its MEID, whether it
is relayed, which endpoints are skipped, and whether the sender has the current
table. Exits 1 if the message has no destination.

With --next, trace live messages that reach any node; the other flags are
then optional filters. Messages sent directly between RMR applications are not
seen. Each report covers the two seconds after the message. --json prints one
object per line. Exits 1 if no message arrives before the timeout or Ctrl-C.`,
			Flags: func(f *pflag.FlagSet) {
				rmr.AddQueryFlags(f)
				f.Lookup("mtype").Usage = "message type (required without --next)"
				nextFlags(f, "messages")
			},
			Example: "floe trace message --mtype 12040 --meid gnb_001_001_0000019b --sender app1:4560\n" +
				"floe trace message --next --mtype 12040 --for 10m",
			Run: runTraceMessage},
	}
}

func runTraceTopic(ctx context.Context, s *command.Session, c *command.Call) error {
	if c.Flags.Changed("next") {
		return traceEvents(ctx, s, c)
	}
	if err := needNext(c); err != nil {
		return err
	}
	values, err := event.ContextOf(c)
	if err != nil {
		return err
	}
	trace, err := s.Client.TraceTopic(ctx, c.Args[0], values)
	if err != nil {
		return err
	}
	return s.Print(trace, func() { s.PrintEach("%s", trace.Why) })
}

func runTraceMessage(ctx context.Context, s *command.Session, c *command.Call) error {
	if c.Flags.Changed("next") {
		return traceMessages(ctx, s, c)
	}
	if err := needNext(c); err != nil {
		return err
	}
	return rmr.ExplainRoute(ctx, s, c, "trace message", s.Client.TraceMessage)
}

const (
	// MaxNext is the largest value of --next.
	MaxNext = 1000
	// maxNextWait is the largest value of --for.
	maxNextWait = time.Hour
)

func nextFlags(f *pflag.FlagSet, what string) {
	f.Var(flagvalue.Number(1, 1, MaxNext), "next",
		fmt.Sprintf("trace the next `N` live %s, 1 to %d; one without a value", what, MaxNext))
	f.Lookup("next").NoOptDefVal = "1"
	f.Var(flagvalue.Duration(time.Minute), "for", "timeout of --next, at most 1h")
}

// needNext rejects flags that require --next.
func needNext(c *command.Call) error {
	if c.Flags.Changed("for") {
		return command.Usagef("--for needs --next")
	}
	return nil
}

// waitFor returns the validated value of --for.
func waitFor(c *command.Call) (time.Duration, error) {
	wait := c.Duration("for")
	if wait > maxNextWait {
		return 0, command.Usagef("--for %s is longer than %s", c.Text("for"), fsm.DurationText(maxNextWait))
	}
	return wait, nil
}

func traceEvents(ctx context.Context, s *command.Session, c *command.Call) error {
	for _, name := range []string{"cost", "context"} {
		if c.Flags.Changed(name) {
			return command.Usagef("--next traces live events: --%s describes a hypothetical one", name)
		}
	}
	wait, err := waitFor(c)
	if err != nil {
		return err
	}
	trace, err := s.Client.TraceEvents(ctx, c.Args[0], int(c.Number("next")), wait)
	if err != nil {
		return err
	}
	return printTrace(ctx, s, c, trace, "event",
		fmt.Sprintf("no event was published on topic %q", c.Args[0]),
		"; events that cross a link are traced at their source topic")
}

func traceMessages(ctx context.Context, s *command.Session, c *command.Call) error {
	wait, err := waitFor(c)
	if err != nil {
		return err
	}
	if err := rmr.ResolveType(ctx, s, c, "mtype"); err != nil {
		return err
	}
	f := api.MessageFilter{MEID: c.Text("meid"), Sender: c.Text("sender")}
	for name, into := range map[string]**int32{"mtype": &f.MType, "subid": &f.SubID} {
		if c.Flags.Changed(name) {
			*into = new(c.Int32(name))
		}
	}
	trace, err := s.Client.TraceMessages(ctx, f, int(c.Number("next")), wait)
	if err != nil {
		return err
	}
	return printTrace(ctx, s, c, trace, "message", "no matching message arrived", "")
}

// printTrace prints live traces until the requested number has been seen or the time is up. what is "event" or
// "message". If nothing was traced, it returns an error built from none and hint.
func printTrace(ctx context.Context, s *command.Session, c *command.Call, trace *client.Trace, what, none, hint string) error {
	defer trace.Close()
	printCoverage(s, api.TraceCoverage{Untraced: trace.Coverage.Untraced})
	console.Fprintf(s.Err, "waiting for %s at %s\n", api.Plural(int(c.Number("next")), what), tracedNodes(trace))
	for n := 0; ; {
		line, err := trace.NextOrCoverage()
		if ctx.Err() != nil && n == 0 { // stopped by the user
			return fmt.Errorf("stopped: %s at %s, except possibly in the last 2s", none, tracedNodes(trace))
		}
		if ctx.Err() != nil {
			console.Fprintf(s.Err, "stopped after %d of %s; those of the last 2s may be missing\n",
				n, api.Plural(int(c.Number("next")), what))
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
			console.Fprintf(s.Err, "node %s: %s could not be traced\n", cmp.Or(line.Node, trace.Node),
				api.Plural(int(line.Missed), what))
		}
		if line.Gap != "" {
			console.Fprintf(s.Err, "warning: some %ss may not have been traced: %s\n", what, line.Gap)
			printCoverage(s, api.TraceCoverage{Untraced: trace.Coverage.Untraced})
		}
		if line.Coverage != nil {
			printCoverage(s, *line.Coverage)
		}
		switch {
		case line.Ended == "":
		case n == 0:
			return fmt.Errorf("%s at %s within %s%s", none, tracedNodes(trace), c.Text("for"), hint)
		case line.Ended == "time":
			console.Fprintf(s.Err, "%d of %s arrived within %s\n", n, api.Plural(int(c.Number("next")), what), c.Text("for"))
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
func printCoverage(s *command.Session, c api.TraceCoverage) {
	for _, u := range c.Untraced {
		console.Fprintf(s.Err, "warning: node %s is not traced: %s\n", u.Node, u.Why)
	}
	for _, node := range c.Traced {
		console.Fprintf(s.Err, "node %s is now traced\n", node)
	}
}

// printTraced prints the outcome of one event or message.
func printTraced(s *command.Session, line api.TraceLine) error {
	var why []string
	switch {
	case line.Event != nil && s.JSON:
		return s.PrintJSONLine(line.Event)
	case s.JSON:
		return s.PrintJSONLine(line.Message)
	case line.Event != nil:
		why = line.Event.Why
	default:
		why = line.Message.Why
	}
	for _, text := range why {
		if _, err := console.Fprintf(s.Out, "%s\n", text); err != nil {
			return err
		}
	}
	return nil
}
