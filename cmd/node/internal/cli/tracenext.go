package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

const (
	// mostNext is how many events or messages one trace is for at most.
	mostNext = 1000
	// longestNext is how long one waits for them at most.
	longestNext = time.Hour
)

func nextFlags(f *pflag.FlagSet, what string) {
	f.Var(newNumber(1, 1, mostNext), "next", fmt.Sprintf("trace the next `N` live %s, 1 to %d; one without a value", what, mostNext))
	f.Lookup("next").NoOptDefVal = "1"
	f.Var(newDuration(time.Minute), "for", "timeout of --next, at most 1h")
}

// needNext refuses what makes sense with --next only.
func (c *call) needNext() error {
	if c.flags.Changed("for") {
		return usagef("--for needs --next")
	}
	return nil
}

// waitFor is how long to wait for real events or messages.
func (c *call) waitFor() (time.Duration, error) {
	wait := c.duration("for")
	if wait > longestNext {
		return 0, usagef("--for %s is longer than %s", c.text("for"), shortDuration(longestNext))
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
	return s.printTrace(ctx, c, trace, "event", fmt.Sprintf("no event was published on topic %q at node %s", c.args[0], trace.Node),
		"; trace events at the node where they are published (--addr), and linked events at their source topic")
}

func (s *session) traceMessages(ctx context.Context, c *call) error {
	wait, err := c.waitFor()
	if err != nil {
		return err
	}
	f := api.MessageFilter{MEID: c.text("meid"), Sender: c.text("sender")}
	for name, into := range map[string]**int32{"mtype": &f.MType, "subid": &f.SubID} {
		if c.flags.Changed(name) {
			n := c.int32(name)
			*into = &n
		}
	}
	trace, err := s.client.TraceMessages(ctx, f, int(c.number("next")), wait)
	if err != nil {
		return err
	}
	return s.printTrace(ctx, c, trace, "message", "no message that matches came to node "+trace.Node, "")
}

// printTrace prints what became of events or messages, what, until all were
// seen or the time is up. Where there is none it fails with what that says,
// and a hint.
func (s *session) printTrace(ctx context.Context, c *call, trace *client.Trace, what, none, hint string) error {
	defer trace.Close()
	fprintf(s.err, "waiting for %s at node %s\n", api.Plural(int(c.number("next")), what), trace.Node)
	for n := 0; ; {
		line, err := trace.Next()
		if ctx.Err() != nil && n == 0 { // stopped by the user
			return fmt.Errorf("stopped: %s, unless that was in the last 2s", none)
		}
		if ctx.Err() != nil {
			fprintf(s.err, "stopped after %d of %s; what came in the last 2s may be missing\n", n, api.Plural(int(c.number("next")), what))
			return nil
		}
		if err != nil {
			return err
		}
		if line.Event != nil || line.Message != nil {
			n++
			if err := s.printTraced(line); err != nil {
				return err
			}
		}
		if line.Missed > 0 {
			fprintf(s.err, "%s more arrived than could be traced\n", api.Plural(int(line.Missed), what))
		}
		switch {
		case line.Ended == "":
		case n == 0:
			return fmt.Errorf("%s within %s%s", none, c.text("for"), hint)
		case line.Ended == "time":
			fprintf(s.err, "%d of %s came within %s\n", n, api.Plural(int(c.number("next")), what), c.text("for"))
			return nil
		default:
			return nil
		}
	}
}

// printTraced prints what became of one event or message.
func (s *session) printTraced(line api.TraceLine) error {
	var why []string
	switch {
	case line.Event != nil && s.json:
		return s.printLine(line.Event)
	case s.json:
		return s.printLine(line.Message)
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
