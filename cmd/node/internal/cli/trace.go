package cli

import (
	"context"
	"math"

	"github.com/spf13/pflag"
)

func traceCommands() []*command {
	return []*command{
		{name: "trace", shell: true, short: "say what becomes of an event or a message, and why",
			example: "floe trace topic A --cost 3\nfloe trace message --mtype 12050 --subid 7"},
		{parent: "trace", shell: true, name: "topic", args: "TOPIC", min: 1, max: 1, prints: true, reads: true, topic: firstArg,
			short: "say who would get an event, or what became of the next ones, and why",
			long: `Say step by step what would become of an event published on a topic at the node
that is asked: its cost, its subscribers, which links let it pass and which hold it,
programs that listen with floe sub or over HTTP by node, and what was dropped so
far, with reasons.

With --next wait for real events instead and say what became of each: they have to
come to the node that is asked, as each node delivers what is published to it; what
comes over a link is told of at the topic that it comes from. It claims no more than
was known two seconds after the event came. With --json each is one line. Exits 1
where none came in time, or before Ctrl-C.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newNumber(0, math.MinInt32, math.MaxInt32), "cost", "the event's cost")
				f.Var(&list{kind: "pair"}, "context", "`KEY=VALUE` of the event's context; may be repeated")
				nextFlags(f, "events")
			},
			example: "floe trace topic A\nfloe trace topic A --cost 3\nfloe trace topic A --next 5 --for 10m",
			run:     runTraceTopic},
		{parent: "trace", shell: true, name: "message", min: 0, max: 0, prints: true, reads: true,
			short: "say what becomes of an RMR message, or became of the next ones, and why",
			long: `Say step by step what becomes of an RMR message: the route, the owner of its MEID
(with near spellings of an unknown one), whether programs send it through floe,
which endpoints are passed over, also by the node that is asked, whether the sender
has this table. Exits 1 where the message goes nowhere.

With --next wait for real messages instead and say what became of each: those that
come to the node that is asked, and of which all holds that the other flags say, of
which none is needed then. Those that programs send straight to each other come to
no node. It claims no more than was known two seconds after the message came. With
--json each is one line. Exits 1 where none came in time, or before Ctrl-C.`,
			flags: func(f *pflag.FlagSet) {
				queryFlags(f)
				f.Lookup("mtype").Usage = "message type (needed without --next)"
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
