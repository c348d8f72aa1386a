package cli

import (
	"context"
	"math"
	"time"

	"github.com/spf13/pflag"

	"floe/fsm"
	"floe/transport/http/api"
)

func policyCommands() []*command {
	return []*command{
		{name: "policy", short: "make topics durable, or limit the age of their events",
			long: `Set how the events of topics are delivered. Patterns are those of NATS: * is one
part of a name between dots, and > is all the rest. They also cover topics that
are created later. If several match, a topic is durable if any says so, and the
shortest --max-age and the longest --keep apply.`,
			example: "floe policy list"},
		{name: "set", parent: "policy", args: "PATTERN", min: 1, max: 1, hasJSON: true,
			short: "add or replace the policy of a pattern",
			long: `Add or replace the policy of a pattern. With --durable, a publish is acknowledged
once it is on the node's disk, and each Ice subscriber and link then gets it at
least once. Events are not replicated: they wait while their node is down, and
are lost with its disk.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("durable", false, "deliver acknowledged events at least once")
				f.Var(newDuration(fsm.DefaultKeep), "keep", "with --durable, keep an unreachable subscriber for this long")
				unlimited := newDuration(0)
				unlimited.text = ""
				f.Var(unlimited, "max-age", "drop events that have waited for longer than this")
				for _, name := range []string{"durable", "keep", "max-age"} {
					markNotInherited(f, name)
				}
			},
			example: "floe policy set 'orders.>' --durable --keep 24h\nfloe policy set 'robot.*.cmd' --max-age 2s",
			run:     runPolicySet},
		{name: "list", parent: "policy", hasJSON: true, hasStale: true,
			short: "list the policies", example: "floe policy list", run: runPolicyList},
		{name: "remove", parent: "policy", args: "PATTERN", min: 1, max: 1,
			short:   "remove the policy of a pattern",
			example: "floe policy remove 'orders.>'",
			run:     func(ctx context.Context, s *session, c *call) error { return s.client.RemovePolicy(ctx, c.args[0]) }},
	}
}

func runPolicySet(ctx context.Context, s *session, c *call) error {
	p := fsm.Policy{Pattern: c.args[0], Durable: c.bool("durable"), MaxAge: c.duration("max-age")}
	if c.flags.Changed("keep") {
		p.Keep = c.duration("keep")
	}
	if err := p.Check(); err != nil {
		return usagef("%v", err)
	}
	if !c.flags.Changed("durable") {
		if err := s.checkNotDurable(ctx, p.Pattern); err != nil {
			return err
		}
	}
	set, err := s.client.SetPolicy(ctx, api.Policy{
		Pattern: p.Pattern, Durable: p.Durable, KeepSeconds: p.Keep.Seconds(), MaxAgeSeconds: p.MaxAge.Seconds()})
	if err != nil {
		return err
	}
	return s.print(set, func() {})
}

// checkNotDurable keeps a user who only means to add --max-age from ending a pattern's durability.
func (s *session) checkNotDurable(ctx context.Context, pattern string) error {
	all, err := s.client.Policies(ctx)
	for _, p := range all {
		if p.Pattern == pattern && p.Durable {
			return usagef("this replaces the durable policy of %s: add --durable to keep that, or --durable=false", pattern)
		}
	}
	return err
}

func runPolicyList(ctx context.Context, s *session, _ *call) error {
	all, err := s.client.Policies(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		if hinted := s.hintIfEmpty(len(all), "no policies: events are delivered at most once, at any age"); hinted {
			return
		}
		w := s.columns("PATTERN\tDURABLE\tKEEP\tMAX-AGE")
		for _, p := range all {
			durable := "no"
			if p.Durable {
				durable = "yes"
			}
			fprintf(w, "%s\t%s\t%s\t%s\n", p.Pattern, durable, policyTime(p.KeepSeconds), policyTime(p.MaxAgeSeconds))
		}
		_ = w.Flush()
	})
}

func policyTime(seconds float64) string {
	if seconds == 0 {
		return "-"
	}
	return shortDuration(time.Duration(math.Round(seconds * float64(time.Second))))
}
