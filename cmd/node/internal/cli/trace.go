package cli

import (
	"context"
	"math"

	"github.com/spf13/pflag"
)

func traceCommands() []*command {
	return []*command{
		{name: "trace", shell: true, short: "trace an event or a message",
			example: "floe trace topic A --cost 3\nfloe trace message --mtype 12050 --subid 7"},
		{parent: "trace", shell: true, name: "topic", args: "TOPIC", min: 1, max: 1, prints: true, reads: true, topic: firstArg,
			short: "explain who would receive an event, or trace live events",
			long: `Explain what would happen to an event published on a topic at the queried node:
its cost, the subscribers, which links forward it, the floe sub and HTTP streams
on each node, and drops so far with their reasons.

With --next, trace live events instead. Only events published at the queried node
are seen, and events that cross a link are reported at their source topic. Each
report covers the two seconds after the event. --json prints one object per line.
Exits 1 if no event arrives before the timeout or Ctrl-C.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newNumber(0, math.MinInt32, math.MaxInt32), "cost", "the event's cost")
				f.Var(&list{kind: "pair"}, "context", "`KEY=VALUE` of the event's context; may be repeated")
				nextFlags(f, "events")
			},
			example: "floe trace topic A\nfloe trace topic A --cost 3\nfloe trace topic A --next 5 --for 10m",
			run:     runTraceTopic},
		{parent: "trace", shell: true, name: "message", min: 0, max: 0, prints: true, reads: true,
			short: "explain how an RMR message is routed, or trace live messages",
			long: `Explain how an RMR message is routed: the route, the owner of its MEID, whether it
is relayed, which endpoints are skipped, and whether the sender has the current
table. Exits 1 if the message has no destination.

With --next, trace live messages that reach the queried node; the other flags are
then optional filters. Messages sent directly between applications are not seen.
Each report covers the two seconds after the message. --json prints one object per
line. Exits 1 if no message arrives before the timeout or Ctrl-C.`,
			flags: func(f *pflag.FlagSet) {
				queryFlags(f)
				f.Lookup("mtype").Usage = "message type (required without --next)"
				nextFlags(f, "messages")
			},
			example: "floe trace message --mtype 12040 --meid gnb_001_001_0000019b --sender app1:4560\nfloe trace message --next --mtype 12040 --for 10m",
			run:     runTraceMessage},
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
	return s.print(trace, func() {
		for _, line := range trace.Why {
			s.say("%s", line)
		}
	})
}

func runTraceMessage(ctx context.Context, s *session, c *call) error {
	if c.flags.Changed("next") {
		return s.traceMessages(ctx, c)
	}
	if err := c.needNext(); err != nil {
		return err
	}
	return s.find(ctx, c, "trace message", s.client.TraceMessage)
}
