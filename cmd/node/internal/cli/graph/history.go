package graph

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

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
)

// HistoryCommands returns floe watch, history and revert.
func HistoryCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "watch", HasJSON: true, HasStale: true, Shell: true,
			Short: "stream changes of topics, links, routes, MEIDs and members",
			Long: `Stream changes of topics, links, subscriptions, routes, MEIDs and members: index,
time, author and description. Each is printed once and in order, also across a
failover to another node in --addr. --from resumes after an index. Changes that
are no longer in the history are reported as a gap, on stderr or with --json as
{"gap":...}; read the state again after a gap. In floe admin it needs --count.`,
			Flags: func(f *pflag.FlagSet) {
				flagvalue.AddWithoutDefault(f, flagvalue.Number(0, 0, math.MaxInt64), "from", "start after this `INDEX` instead of now")
				f.Var(flagvalue.Number(0, 0, math.MaxInt32), "count", "exit after this many changes; 0: never")
			},
			Example: "floe watch\nfloe watch --from 1200 --json",
			Run:     runWatch},
		{Name: "history", HasJSON: true, HasStale: true, Shell: true,
			Short: "list recent changes",
			Long: `List recent changes, oldest first: index, time, author and description. The
cluster keeps 10,000 changes or 8 MiB.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Text(""), "topic", "only changes to this `TOPIC`")
				f.Var(flagvalue.Number(100, 1, math.MaxInt32), "limit", "maximum number of changes")
				f.Bool("all", false, "include the cluster's internal changes")
			},
			Example: "floe history --topic A\nfloe history --limit 10 --json",
			Run:     runHistory},
		{Name: "revert", HasJSON: true, Slow: true,
			Short: "revert topics, links and routes to an earlier index",
			Long: `Revert topics, links, costs, queue groups, Slice definitions, loaded routes and MEIDs
to an index from floe history. The revert is atomic, and is refused if anything changes
after the difference is shown. A topic that was created since goes with its
subscribers, and durable backlogs are set aside. A destroyed topic returns with its
subscriptions and a new id. Other changes since then stay, such as those of policies,
access or the relay, and the command names them. On a terminal it asks for confirmation.`,
			Flags: func(f *pflag.FlagSet) {
				flagvalue.AddWithoutDefault(f, flagvalue.Number(0, 0, math.MaxInt64), "to", "keep the change at this `INDEX`, and undo all later ones")
				flagvalue.AddWithoutDefault(f, flagvalue.Number(1, 1, math.MaxInt64), "before", "undo the change at this `INDEX` and all later ones")
				f.Bool("diff", false, "only print what would change")
				f.Bool("yes", false, "do not ask for confirmation")
			},
			Example: "floe revert --to 1200 --diff\nfloe revert --before 1201 --yes",
			Run:     runRevert},
	}
}

func runHistory(ctx context.Context, s *command.Session, c *command.Call) error {
	var topic *string
	if c.Flags.Changed("topic") {
		topic = new(c.Text("topic"))
	}
	h, err := s.Client.History(ctx, topic, int(c.Number("limit")), c.Bool("all"))
	if err != nil {
		return err
	}
	mentionsTopic := func(r api.Record) bool { return slices.Contains(r.Topics, *topic) }
	if topic != nil && !slices.ContainsFunc(h.Changes, mentionsTopic) {
		// No change mentions the topic, so check it for a typo. Truncated records match every topic filter.
		if _, err := s.Client.TopicLinks(ctx, *topic); err != nil {
			if len(h.Changes) == 0 {
				return err
			}
			s.Warn("warning", err)
		}
	}
	return s.Print(h, func() {
		s.HintIfEmpty(len(h.Changes), "no changes yet; --all includes internal changes")
		if h.Older > 0 {
			console.Fprintf(s.Err, "not listed: %s; --limit %d lists all\n",
				api.Plural(h.Older, "older change"), h.Older+len(h.Changes))
		}
		w := tabwriter.NewWriter(s.Out, 0, 8, 2, ' ', 0)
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
	return console.Sprintf("%d\t%s\t%s\t%s", r.Index, at, cmp.Or(r.From, "-"), text)
}

func runWatch(ctx context.Context, s *command.Session, c *command.Call) error {
	limit := c.Number("count")
	if s.Shell && limit == 0 {
		return command.Usagef("in the shell `watch' needs --count, as it would never end")
	}
	var from *uint64
	if c.Flags.Changed("from") {
		from = new(uint64(c.Number("from")))
	}
	watch := s.Client.Watch(ctx, from)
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
			if err := printGap(s, ev.Gap); err != nil {
				return err
			}
		case ev.Change != nil:
			n++
			if err := printChange(s, ev.Change); err != nil {
				return err
			}
		case !begun:
			begun = true
			console.Fprintf(s.Err, "watching from index %d\n", ev.Index)
		}
	}
	return nil
}

// printGap reports a gap in the history: on stdout with --json, and otherwise on stderr.
func printGap(s *command.Session, g *api.Gap) error {
	if s.JSON {
		return s.PrintJSONLine(map[string]*api.Gap{"gap": g})
	}
	console.Fprintf(s.Err, "gap: %s\n", g.Message)
	return nil
}

func printChange(s *command.Session, r *api.Record) error {
	if s.JSON {
		return s.PrintJSONLine(r)
	}
	if _, err := fmt.Fprintln(s.Out, recordLine(r)); err != nil {
		return err
	}
	if len(r.Graph) > api.ShownSteps {
		for _, g := range r.Graph {
			s.Linef("\t%s", command.ChangeText(g))
		}
	}
	if len(r.Removed)+len(r.Added) > 0 {
		s.PrintDiff(r.Removed, r.Added, "\t")
	}
	return nil
}

func runRevert(ctx context.Context, s *command.Session, c *command.Call) error {
	if c.Flags.Changed("to") == c.Flags.Changed("before") {
		return command.Usagef("`revert' needs either --to INDEX or --before INDEX; floe history lists the indexes")
	}
	to := uint64(c.Number("to"))
	if c.Flags.Changed("before") {
		to = uint64(c.Number("before")) - 1
	}

	var diff api.Reverted
	var nothing bool
	report := func() error { return s.Print(diff, func() { printReverted(s, diff, nothing) }) }
	plan := func() (p command.Preview, err error) {
		diff, err = s.Client.Revert(ctx, api.Revert{To: to, Check: true})
		nothing = len(diff.Graph)+len(diff.Removed)+len(diff.Added) == 0
		p = command.Preview{Report: report, Refusal: errors.New("nothing was changed; --yes skips the confirmation")}
		p.Show = func(s *command.Session) {
			if !s.JSON {
				printReverted(s, diff, nothing)
			}
		}
		if !nothing {
			p.Consent = command.AskAlways
		}
		return p, err
	}
	commit := func(bool) error {
		if nothing {
			return report()
		}
		done, err := s.Client.Revert(ctx, api.Revert{To: to, Seen: diff.Seen})
		if err != nil {
			return err
		}
		return s.Print(done, func() { s.Linef("back to index %d, at index %d", done.To, done.Index) })
	}
	return s.RunFlow(c, command.Flow{Plan: plan, AlwaysPlans: true, Commit: commit})
}

func printReverted(s *command.Session, r api.Reverted, nothing bool) {
	if nothing {
		s.Linef("no change")
	}
	s.PrintChanges(r.Graph, r.Removed, r.Added, r.Losses)
	s.PrintWarnings(r.Warnings)
}
