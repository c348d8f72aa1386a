package graph

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/fsm"
	"floe/topics/subject"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// PolicyCommands returns floe policy and its subcommands.
func PolicyCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "policy", Short: "make topics durable, hold their latest values, or limit their events' age",
			Long: `Set how the events of topics are delivered. Patterns are those of NATS: * is one
part of a name between dots, and > is all the rest. They also cover topics that
are created later. If several match, any of them can turn on --durable, --receipts
or --latest, and the shortest --max-age and the longest --keep and --retry apply.`,
			Example: "floe policy list"},
		{Name: "set", Parent: "policy", Args: "PATTERN", Min: 1, Max: 1, HasJSON: true,
			Short: "add or replace the policy of a pattern",
			Long: `Add or replace the policy of a pattern. With --durable, a publish is acknowledged
once it is on the node's disk, and each queue group, Ice subscriber and link
then gets it at least once. Events are not replicated: they wait while their node
is down, and are lost with its disk. Without --retry, an event is set aside if an
Ice subscriber throws an exception, and repeated without end if a group's workers
call Nak on it. Settings that are not given return to their defaults.

Without --keep, links and named subscribers stay until you remove them. A
subscriber whose identity is a UUID cannot return, and is kept for an hour.

With --receipts, floe answers each NATS request to these topics itself, so
js.Publish works, and no subscriber can reply.

With --latest, a topic holds the last event of each operation and floe.key, on
every node. A subscriber or link gets those values first and then newer ones; it
may skip or repeat some, but ends on the last. floe answers NATS requests to such
a topic itself. Its pattern must not overlap a durable one. Use it for state, and
never for commands. Create each topic: a subject without one holds no values.

With --key, an event without floe.key takes it from the parameter NAME, or from a
member of one, as in point.id. That must be a string, an integer or an enumerator
in the definitions of floe slice load. Operations without it have no key, and an
event that the definitions do not explain is refused. Patterns that overlap need
the same --key, and changing it clears the values.`,
			Flags: func(f *pflag.FlagSet) {
				command.AddPlanFlags(f)
				f.Bool("durable", false, "deliver acknowledged events at least once")
				untilRemoved := flagvalue.Duration(0)
				untilRemoved.Text = ""
				f.Var(untilRemoved, "keep", "with --durable, remove a subscriber that is unreachable for this long")
				never := flagvalue.Duration(0)
				never.Text = ""
				f.Var(never, "retry", "with --durable, repeat an event that a subscriber fails on for this long, then set it aside")
				f.Bool("receipts", false, "with --durable, answer each NATS request once its event is on disk")
				f.Bool("latest", false, "hold the last event of each operation and floe.key for new subscribers")
				f.Var(flagvalue.Text(""), "key", "with --latest, take a missing floe.key from the parameter `NAME`")
				unlimited := flagvalue.Duration(0)
				unlimited.Text = ""
				f.Var(unlimited, "max-age", "drop events that have waited for longer than this")
				for _, name := range []string{"durable", "keep", "retry", "receipts", "latest", "key", "max-age"} {
					flagvalue.MarkNotInherited(f, name)
				}
			},
			Example: "floe policy set 'orders.>' --durable --keep 24h --retry 5s\nfloe policy set 'robot.*.cmd' --max-age 2s\n" +
				"floe policy set 'robot.*.state' --latest\nfloe policy set plant.points --latest --key name",
			Run: runPolicySet},
		{Name: "list", Parent: "policy", HasJSON: true, HasStale: true,
			Short: "list the policies", Example: "floe policy list", Run: runPolicyList},
		{Name: "remove", Parent: "policy", Args: "PATTERN", Min: 1, Max: 1,
			Short: "remove the policy of a pattern",
			Long: `Remove the policy of a pattern. A topic that no longer has --latest loses its
values. To keep them under another pattern, set that policy first.`,
			Example: "floe policy remove 'orders.>'",
			Flags:   command.AddPlanFlags,
			Run:     runPolicyRemove},
	}
}

func runPolicyRemove(ctx context.Context, s *command.Session, c *command.Call) error {
	var old fsm.Policy
	if c.DryRun() || s.Asks(c) {
		old, _ = policyOf(ctx, s, c.Args[0]) // the plan reports any error
	}
	remove := func(to *client.Client) error { return to.RemovePolicy(ctx, c.Args[0]) }
	return s.RunFlow(c, s.RequestFlow(c, remove, policyDiff(old, fsm.Policy{})...))
}

// policyOf returns the policy of a pattern, which is zero if there is none.
func policyOf(ctx context.Context, s *command.Session, pattern string) (fsm.Policy, error) {
	all, err := s.Client.Policies(ctx)
	if i := slices.IndexFunc(all, func(p api.Policy) bool { return p.Pattern == pattern }); i >= 0 {
		return http.PolicyFromAPI(all[i]), nil
	}
	return fsm.Policy{}, err
}

// policyDiff returns the lines for a change of a policy. Either may be zero.
func policyDiff(old, next fsm.Policy) (lines []string) {
	if old != next && old.Pattern != "" {
		lines = append(lines, "- policy "+old.String())
	}
	if old != next && next.Pattern != "" {
		lines = append(lines, "+ policy "+next.String())
	}
	return lines
}

func runPolicySet(ctx context.Context, s *command.Session, c *command.Call) error {
	p := fsm.Policy{Pattern: c.Args[0], Durable: c.Bool("durable"), Keep: c.Duration("keep"), MaxAge: c.Duration("max-age"),
		Retry: c.Duration("retry"), Receipts: c.Bool("receipts"), Latest: c.Bool("latest"), Key: c.Text("key")}
	if err := p.Check(); err != nil {
		return command.Usagef("%v", err)
	}
	old, err := policyOf(ctx, s, p.Pattern)
	if err != nil {
		return err
	}
	if old.Durable && !c.Flags.Changed("durable") { // the user may only mean to add --max-age
		return command.Usagef("this replaces the durable policy of %s: add --durable to keep that, or --durable=false", p.Pattern)
	}
	if old.Latest && !c.Flags.Changed("latest") {
		return command.Usagef("this replaces the policy --latest of %s: add --latest to keep its values, or --latest=false", p.Pattern)
	}
	if old.Key != "" && p.Latest && !c.Flags.Changed("key") {
		return command.Usagef("this replaces the policy of %s: add --key %s to keep its values, or first clear them with floe policy remove",
			p.Pattern, old.Key)
	}

	var set api.Policy
	request := func(to *client.Client) (err error) {
		set, err = to.SetPolicy(ctx, http.PolicyToAPI(p))
		return err
	}
	if err := s.RunFlow(c, s.RequestFlow(c, request, policyDiff(old, p)...)); err != nil || c.DryRun() {
		return err
	}
	reportPolicy(ctx, s, old, http.PolicyFromAPI(set))
	if set.Warning != "" {
		s.PrintWarnings([]string{set.Warning})
	}
	return s.Print(set, func() {})
}

// reportPolicy describes a change of a policy on stderr. old is zero if the pattern had none.
func reportPolicy(ctx context.Context, s *command.Session, old, p fsm.Policy) {
	change := "new"
	if old == p {
		change = "unchanged"
	} else if old != (fsm.Policy{}) {
		old.Pattern = ""
		change = "was " + old.String()
	}
	all, err := s.Client.TopicsMatching(ctx, p.Pattern)
	if err == nil { // the change is made either way
		change += "; it matches " + api.Plural(len(all), "topic")
	}
	console.Fprintf(s.Err, "policy %s: %s\n", p.String(), change)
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

func runPolicyList(ctx context.Context, s *command.Session, _ *command.Call) error {
	all, err := s.Client.Policies(ctx)
	if err != nil {
		return err
	}
	topics, err := s.Client.Topics(ctx)
	if err != nil {
		return err
	}
	return s.Print(all, func() {
		if hinted := s.HintIfEmpty(len(all), "no policies: events are delivered at most once, at any age"); hinted {
			return
		}
		header := "PATTERN\tDURABLE\tKEEP\tMAX-AGE\tRETRY\tTOPICS"
		showsReceipts := slices.ContainsFunc(all, func(p api.Policy) bool { return p.Receipts }) // scripts match the other lines
		if showsReceipts {
			header += "\tRECEIPTS"
		}
		showsLatest := slices.ContainsFunc(all, func(p api.Policy) bool { return p.Latest })
		if showsLatest {
			header += "\tLATEST"
		}
		showsKey := slices.ContainsFunc(all, func(p api.Policy) bool { return p.Key != "" })
		if showsKey {
			header += "\tKEY"
		}

		w := s.Columns(header)
		for _, p := range all {
			console.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d", p.Pattern, yesOrNo(p.Durable), keepColumn(p),
				policyTime(p.MaxAgeSeconds), policyTime(p.RetrySeconds), countMatching(topics, p.Pattern))
			if showsReceipts {
				console.Fprintf(w, "\t%s", yesOrNo(p.Receipts))
			}
			if showsLatest {
				console.Fprintf(w, "\t%s", yesOrNo(p.Latest))
			}
			if showsKey {
				console.Fprintf(w, "\t%s", cmp.Or(p.Key, "-"))
			}
			console.Fprintf(w, "\n")
		}
		_ = w.Flush()
	})
}

func yesOrNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func keepColumn(p api.Policy) string {
	if !p.Durable {
		return "-"
	}
	return http.PolicyFromAPI(p).KeepText()
}

func policyTime(seconds float64) string {
	if seconds == 0 {
		return "-"
	}
	return fsm.DurationText(time.Duration(math.Round(seconds * float64(time.Second))))
}
