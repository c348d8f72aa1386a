package cli

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/fsm"
	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func policyCommands() []*command {
	return []*command{
		{name: "policy", short: "make topics durable, or limit the age of their events",
			long: `Set how the events of topics are delivered. Patterns are those of NATS: * is one
part of a name between dots, and > is all the rest. They also cover topics that
are created later. If several match, a topic is durable if any says so, and the
shortest --max-age and the longest --keep and --retry apply.`,
			example: "floe policy list"},
		{name: "set", parent: "policy", args: "PATTERN", min: 1, max: 1, hasJSON: true,
			short: "add or replace the policy of a pattern",
			long: `Add or replace the policy of a pattern. With --durable, a publish is acknowledged
once it is on the node's disk, and each Ice subscriber and link then gets it at
least once. Events are not replicated: they wait while their node is down, and
are lost with its disk. Without --retry, an event is dropped if the subscriber
throws an exception. Settings that are not given return to their defaults.`,
			flags: func(f *pflag.FlagSet) {
				addPlanFlags(f)
				f.Bool("durable", false, "deliver acknowledged events at least once")
				f.Var(newDuration(fsm.DefaultKeep), "keep", "with --durable, keep an unreachable subscriber for this long")
				never := newDuration(0)
				never.text = ""
				f.Var(never, "retry", "with --durable, repeat an event that a subscriber fails on for this long, then set it aside")
				unlimited := newDuration(0)
				unlimited.text = ""
				f.Var(unlimited, "max-age", "drop events that have waited for longer than this")
				for _, name := range []string{"durable", "keep", "retry", "max-age"} {
					markNotInherited(f, name)
				}
			},
			example: "floe policy set 'orders.>' --durable --keep 24h --retry 5s\nfloe policy set 'robot.*.cmd' --max-age 2s",
			run:     runPolicySet},
		{name: "list", parent: "policy", hasJSON: true, hasStale: true,
			short: "list the policies", example: "floe policy list", run: runPolicyList},
		{name: "remove", parent: "policy", args: "PATTERN", min: 1, max: 1,
			short:   "remove the policy of a pattern",
			example: "floe policy remove 'orders.>'",
			flags:   addPlanFlags,
			run:     runPolicyRemove},
	}
}

func runPolicyRemove(ctx context.Context, s *session, c *call) error {
	var old fsm.Policy
	if c.dryRun() || s.asks(c) {
		old, _ = s.policyOf(ctx, c.args[0]) // the plan reports any error
	}
	remove := func(to *client.Client) error { return to.RemovePolicy(ctx, c.args[0]) }
	return s.runFlow(c, s.requestFlow(c, remove, policyDiff(old, fsm.Policy{})...))
}

// policyOf returns the policy of a pattern, which is zero if there is none.
func (s *session) policyOf(ctx context.Context, pattern string) (fsm.Policy, error) {
	all, err := s.client.Policies(ctx)
	if i := slices.IndexFunc(all, func(p api.Policy) bool { return p.Pattern == pattern }); i >= 0 {
		return policyFrom(all[i]), nil
	}
	return fsm.Policy{}, err
}

// policyDiff returns the lines for a change of a policy. Either may be zero.
func policyDiff(old, next fsm.Policy) (lines []string) {
	if next.Durable {
		next.Keep = cmp.Or(next.Keep, fsm.DefaultKeep)
	}
	if old != next && old.Pattern != "" {
		lines = append(lines, "- policy "+old.String())
	}
	if old != next && next.Pattern != "" {
		lines = append(lines, "+ policy "+next.String())
	}
	return lines
}

func runPolicySet(ctx context.Context, s *session, c *call) error {
	p := fsm.Policy{Pattern: c.args[0], Durable: c.bool("durable"), MaxAge: c.duration("max-age"), Retry: c.duration("retry")}
	if c.flags.Changed("keep") {
		p.Keep = c.duration("keep")
	}
	if err := p.Check(); err != nil {
		return usagef("%v", err)
	}
	old, err := s.policyOf(ctx, p.Pattern)
	if err != nil {
		return err
	}
	if old.Durable && !c.flags.Changed("durable") { // the user may only mean to add --max-age
		return usagef("this replaces the durable policy of %s: add --durable to keep that, or --durable=false", p.Pattern)
	}
	var set api.Policy
	request := func(to *client.Client) (err error) {
		set, err = to.SetPolicy(ctx, api.Policy{Pattern: p.Pattern, Durable: p.Durable,
			KeepSeconds: p.Keep.Seconds(), MaxAgeSeconds: p.MaxAge.Seconds(), RetrySeconds: p.Retry.Seconds()})
		return err
	}
	if err := s.runFlow(c, s.requestFlow(c, request, policyDiff(old, p)...)); err != nil || c.dryRun() {
		return err
	}
	s.reportPolicy(ctx, old, policyFrom(set))
	return s.print(set, func() {})
}

func policyFrom(p api.Policy) fsm.Policy {
	return fsm.Policy{Pattern: p.Pattern, Durable: p.Durable,
		Keep: policyDuration(p.KeepSeconds), MaxAge: policyDuration(p.MaxAgeSeconds), Retry: policyDuration(p.RetrySeconds)}
}

// reportPolicy describes a change of a policy on stderr. old is zero if the pattern had none.
func (s *session) reportPolicy(ctx context.Context, old, p fsm.Policy) {
	change := "new"
	if old == p {
		change = "unchanged"
	} else if old != (fsm.Policy{}) {
		old.Pattern = ""
		change = "was " + old.String()
	}
	all, err := s.client.TopicsMatching(ctx, p.Pattern)
	if e, ok := errors.AsType[*api.Error](err); ok && e.Kind == api.BadRequest { // an older node
		all, err = s.client.Topics(ctx)
	}
	matching := countMatching(all, p.Pattern)
	if err == nil { // the change is made either way
		change += "; it matches " + api.Plural(matching, "topic")
	}
	fprintf(s.err, "policy %s: %s\n", p.String(), change)
	isPartial := func(part string) bool { return len(part) > 1 && strings.ContainsAny(part, "*>") }
	if matching == 0 && slices.ContainsFunc(strings.Split(p.Pattern, "."), isPartial) {
		fprintf(s.err, "warning: a wildcard is a whole part between dots, so %q matches only that very name\n", p.Pattern)
	}
}

func matchesTopic(pattern, name string) bool {
	return subject.Matches(pattern, subject.Append(make([]byte, 0, 128), name))
}

func countMatching(all []api.Topic, pattern string) (n int) {
	for i := range all {
		if matchesTopic(pattern, all[i].Name) {
			n++
		}
	}
	return n
}

func runPolicyList(ctx context.Context, s *session, _ *call) error {
	all, err := s.client.Policies(ctx)
	if err != nil {
		return err
	}
	topics, err := s.client.Topics(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		if hinted := s.hintIfEmpty(len(all), "no policies: events are delivered at most once, at any age"); hinted {
			return
		}
		w := s.columns("PATTERN\tDURABLE\tKEEP\tMAX-AGE\tRETRY\tTOPICS")
		for _, p := range all {
			durable := "no"
			if p.Durable {
				durable = "yes"
			}
			fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d\n", p.Pattern, durable, policyTime(p.KeepSeconds), policyTime(p.MaxAgeSeconds),
				policyTime(p.RetrySeconds), countMatching(topics, p.Pattern))
		}
		_ = w.Flush()
	})
}

func policyDuration(seconds float64) time.Duration {
	return time.Duration(math.Round(seconds * float64(time.Second)))
}

func policyTime(seconds float64) string {
	if seconds == 0 {
		return "-"
	}
	return shortDuration(policyDuration(seconds))
}
