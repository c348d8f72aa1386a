package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
)

func historyCommands() []*command {
	return []*command{
		{name: "watch", hasJSON: true, hasStale: true, shell: true,
			short: "stream changes of topics, links, routes, MEIDs and members",
			long: `Stream changes of topics, links, subscriptions, routes, MEIDs and members: index,
time, author and description. Each is printed once and in order, also across a
failover to another node in --addr. --from resumes after an index. Changes that
are no longer in the history are reported as a gap, on stderr or with --json as
{"gap":...}; read the state again after a gap. In the shell it needs --count.`,
			flags: func(f *pflag.FlagSet) {
				addWithoutDefault(f, newNumber(0, 0, math.MaxInt64), "from", "start after this `INDEX` instead of now")
				f.Var(newNumber(0, 0, math.MaxInt32), "count", "exit after this many changes; 0: never")
			},
			example: "floe watch\nfloe watch --from 1200 --json",
			run:     runWatch},
		{name: "history", hasJSON: true, hasStale: true, shell: true,
			short: "list recent changes",
			long: `List recent changes, oldest first: index, time, author and description. The
cluster keeps 10,000 changes or 8 MiB.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newText(""), "topic", "only changes to this `TOPIC`")
				f.Var(newNumber(100, 1, math.MaxInt32), "limit", "maximum number of changes")
				f.Bool("all", false, "include the cluster's internal changes")
			},
			example: "floe history --topic A\nfloe history --limit 10 --json",
			run:     runHistory},
		{name: "revert", hasJSON: true, slow: true,
			short: "revert topics, links and routes to an earlier index",
			long: `Revert topics, links, costs, loaded routes and MEIDs to an index from floe
history. The revert is atomic, and is refused if anything changes after the
difference is shown. A topic that was created since goes with its subscribers and
backlogs. A destroyed topic returns with its subscriptions and a new id. On a
terminal the command asks for confirmation.`,
			flags: func(f *pflag.FlagSet) {
				addWithoutDefault(f, newNumber(0, 0, math.MaxInt64), "to", "`INDEX` to revert to (required)")
				f.Bool("diff", false, "only print what would change")
				f.Bool("yes", false, "do not ask for confirmation")
			},
			example: "floe revert --to 1200 --diff\nfloe revert --to 1200 --yes",
			run:     runRevert},
	}
}

func runHistory(ctx context.Context, s *session, c *call) error {
	var topic *string
	if c.flags.Changed("topic") {
		topic = new(c.text("topic"))
	}
	h, err := s.client.History(ctx, topic, int(c.number("limit")), c.bool("all"))
	if err != nil {
		return err
	}
	mentionsTopic := func(r api.Record) bool { return slices.Contains(r.Topics, *topic) }
	if topic != nil && !slices.ContainsFunc(h.Changes, mentionsTopic) {
		// No change mentions the topic, so check it for a typo. Truncated records match every topic filter.
		if _, err := s.client.TopicLinks(ctx, *topic); err != nil {
			if len(h.Changes) == 0 {
				return err
			}
			s.warn("warning", err)
		}
	}
	return s.print(h, func() {
		s.hintIfEmpty(len(h.Changes), "no changes yet; --all includes internal changes")
		w := tabwriter.NewWriter(s.out, 0, 8, 2, ' ', 0)
		for i := range h.Changes {
			fmt.Fprintln(w, recordLine(&h.Changes[i]))
		}
		_ = w.Flush()
	})
}

const historyTime = time.DateTime + "Z07:00"

// recordLine formats a change as one line of tab-separated fields.
func recordLine(r *api.Record) string {
	at := "-"
	if !r.Time.IsZero() {
		at = r.Time.Local().Format(historyTime)
	}
	text := r.Text
	switch {
	case r.Cut && r.Op == "restore": // a restore is always truncated, regardless of its size
		text += " (floe revert cannot undo a restore)"
	case r.Cut:
		text += " (too large to record completely)"
	}
	return sprintf("%d\t%s\t%s\t%s", r.Index, at, cmp.Or(r.From, "-"), text)
}

func runWatch(ctx context.Context, s *session, c *call) error {
	limit := c.number("count")
	if s.shell && limit == 0 {
		return usagef("in the shell `watch' needs --count, as it would never end")
	}
	var from *uint64
	if c.flags.Changed("from") {
		from = new(uint64(c.number("from")))
	}
	watch := s.client.Watch(ctx, from)
	defer watch.Close()
	begun := false
	for n := int64(0); limit == 0 || n < limit; {
		ev, err := watch.Next()
		switch {
		case ctx.Err() != nil:
			return nil // stopped by the user
		case err != nil:
			return err
		case ev.Gap != nil:
			if err := s.printGap(ev.Gap); err != nil {
				return err
			}
		case ev.Change != nil:
			n++
			if err := s.printChange(ev.Change); err != nil {
				return err
			}
		case !begun:
			begun = true
			fprintf(s.err, "watching from index %d\n", ev.Index)
		}
	}
	return nil
}

// printGap reports a gap in the history: on stdout with --json, and otherwise on stderr.
func (s *session) printGap(g *api.Gap) error {
	if s.json {
		return s.printJSONLine(map[string]*api.Gap{"gap": g})
	}
	fprintf(s.err, "gap: %s\n", g.Message)
	return nil
}

func (s *session) printChange(r *api.Record) error {
	if s.json {
		return s.printJSONLine(r)
	}
	if _, err := fmt.Fprintln(s.out, recordLine(r)); err != nil {
		return err
	}
	if len(r.Graph) > api.ShownSteps {
		for _, g := range r.Graph {
			s.linef("\t%s", changeText(g))
		}
	}
	if len(r.Removed)+len(r.Added) > 0 {
		s.printRouteDiff(r.Removed, r.Added, "\t")
	}
	return nil
}

// printRouteDiff prints removed and added route records.
func (s *session) printRouteDiff(removed, added []string, indent string) {
	s.printEach(indent+"- %s", removed)
	s.printEach(indent+"+ %s", added)
}

func runRevert(ctx context.Context, s *session, c *call) error {
	if err := c.needFlags("revert", "to"); err != nil {
		return err
	}
	to := uint64(c.number("to"))
	var diff api.Reverted
	var nothing bool
	report := func() error { return s.print(diff, func() { s.printReverted(diff, nothing) }) }
	plan := func() (p preview, err error) {
		diff, err = s.client.Revert(ctx, api.Revert{To: to, Check: true})
		nothing = len(diff.Graph)+len(diff.Removed)+len(diff.Added) == 0
		p = preview{report: report, refusal: errors.New("nothing was changed; --yes skips the confirmation")}
		p.show = func(s *session) {
			if !s.json {
				s.printReverted(diff, nothing)
			}
		}
		if !nothing {
			p.consent = askAlways
		}
		return p, err
	}
	commit := func(bool) error {
		if nothing {
			return report()
		}
		done, err := s.client.Revert(ctx, api.Revert{To: to, Seen: diff.Seen})
		if err != nil {
			return err
		}
		return s.print(done, func() { s.linef("back to index %d, at index %d", done.To, done.Index) })
	}
	return s.runFlow(c, flow{plan: plan, alwaysPlans: true, commit: commit})
}

func (s *session) printReverted(r api.Reverted, nothing bool) {
	if nothing {
		s.linef("no change")
	}
	s.printChanges(r.Graph, r.Removed, r.Added, r.Losses)
	s.printWarnings(r.Warnings)
}
