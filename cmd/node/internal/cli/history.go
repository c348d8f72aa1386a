package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"floe/transport/http/api"
)

func historyCommands() []*command {
	return []*command{
		{name: "watch", min: 0, max: 0, prints: true, reads: true, shell: true,
			short: "stream changes of topics, links, routes, MEIDs and members",
			long: `Stream changes of topics, links, subscriptions, routes, MEIDs and members: index,
time, author and description. Each is printed once and in order, also across a
failover to another node in --addr. --from resumes after an index. Changes that
are no longer in the history are reported as a gap, on stderr or with --json as
{"gap":...}; read the state again after a gap. In the shell it needs --count.`,
			flags: func(f *pflag.FlagSet) {
				only(f, newNumber(0, 0, math.MaxInt64), "from", "start after this `INDEX` instead of now")
				f.Var(newNumber(0, 0, math.MaxInt32), "count", "exit after this many changes; 0: never")
			},
			example: "floe watch\nfloe watch --from 1200 --json",
			run:     runWatch},
		{name: "history", min: 0, max: 0, prints: true, reads: true, shell: true,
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
		{name: "revert", min: 0, max: 0, prints: true, slow: true,
			short: "revert topics, links and routes to an earlier index",
			long: `Revert topics, links, costs, loaded routes and MEIDs to an index from floe
history. The revert is atomic, and is refused if anything changes after the
difference is shown. Subscriptions are kept. A destroyed topic returns with its
subscriptions and a new id. On a terminal the command asks for confirmation.`,
			flags: func(f *pflag.FlagSet) {
				only(f, newNumber(0, 0, math.MaxInt64), "to", "`INDEX` to revert to (required)")
				f.Bool("diff", false, "only print what would change")
				f.Bool("yes", false, "do not ask for confirmation")
			},
			example: "floe revert --to 1200 --diff\nfloe revert --to 1200 --yes",
			run:     runRevert},
	}
}

// number returns a flag's number, which was checked when it was set.
func (c *call) number(name string) int64 {
	n, _ := strconv.ParseInt(c.text(name), 10, 64)
	return n
}

func runHistory(ctx context.Context, s *session, c *call) error {
	var topic *string
	if c.flags.Changed("topic") {
		name := c.text("topic")
		topic = &name
	}
	h, err := s.client.History(ctx, topic, int(c.number("limit")), c.bool("all"))
	if err != nil {
		return err
	}
	if topic != nil && !slices.ContainsFunc(h.Changes, func(r api.Record) bool { return slices.Contains(r.Topics, *topic) }) {
		// No change names it, so it may be mistyped; those that were cut may be about any.
		if _, err := s.client.TopicLinks(ctx, *topic); err != nil {
			if len(h.Changes) == 0 {
				return err
			}
			s.warn("warning", err)
		}
	}
	return s.print(h, func() {
		s.none(len(h.Changes), "no changes yet; --all includes internal changes")
		w := tabwriter.NewWriter(s.out, 0, 8, 2, ' ', 0)
		for i := range h.Changes {
			fmt.Fprintln(w, recordLine(&h.Changes[i]))
		}
		_ = w.Flush() // stdout is gone if this fails
	})
}

// historyTime is how people are shown when something changed.
const historyTime = time.DateTime + "Z07:00"

// recordLine is a change as one line with tabs.
func recordLine(r *api.Record) string {
	at, who := "-", r.From
	if !r.Time.IsZero() {
		at = r.Time.Local().Format(historyTime)
	}
	if who == "" {
		who = "-"
	}
	text := r.Text
	switch {
	case r.Cut && r.Op == "restore": // whatever its size
		text += " (floe revert can't go back over it)"
	case r.Cut:
		text += " (too large to be kept whole)"
	}
	return sprintf("%d\t%s\t%s\t%s", r.Index, at, who, text)
}

func runWatch(ctx context.Context, s *session, c *call) error {
	limit := c.number("count")
	if s.shell && limit == 0 {
		return usagef("in the shell `watch' needs --count, as it would never end")
	}
	var from *uint64
	if c.flags.Changed("from") {
		index := uint64(c.number("from"))
		from = &index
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

// printGap tells a person on stderr, and a program where it reads.
func (s *session) printGap(g *api.Gap) error {
	if s.json {
		return s.printLine(map[string]*api.Gap{"gap": g})
	}
	fprintf(s.err, "gap: %s\n", g.Message)
	return nil
}

func (s *session) printChange(r *api.Record) error {
	if s.json {
		return s.printLine(r)
	}
	if _, err := fmt.Fprintln(s.out, recordLine(r)); err != nil {
		return err
	}
	if len(r.Graph) > api.ShownSteps {
		for _, g := range r.Graph {
			s.say("\t%s", changeText(g))
		}
	}
	if len(r.Removed)+len(r.Added) > 0 {
		s.sayRoutes(r.Removed, r.Added, "\t")
	}
	return nil
}

// sayRoutes prints records that go and come.
func (s *session) sayRoutes(removed, added []string, indent verbatim) {
	for _, r := range removed {
		s.say("%s- %s", indent, r)
	}
	for _, r := range added {
		s.say("%s+ %s", indent, r)
	}
}

func runRevert(ctx context.Context, s *session, c *call) error {
	if err := c.needFlags("revert", "to"); err != nil {
		return err
	}
	ask := api.Revert{To: uint64(c.number("to")), Check: true}
	diff, err := s.client.Revert(ctx, ask)
	if err != nil {
		return err
	}
	nothing := len(diff.Graph)+len(diff.Removed)+len(diff.Added) == 0
	if !s.json {
		s.sayReverted(diff, nothing)
	}
	if c.bool("diff") || nothing {
		return s.print(diff, func() {})
	}
	if !c.bool("yes") && !s.agrees(fmt.Sprintf("revert to index %d?", ask.To)) {
		return errors.New("nothing was changed; --yes skips the confirmation")
	}
	ask.Check, ask.Seen = false, diff.Seen
	done, err := s.client.Revert(ctx, ask)
	if err != nil {
		return err
	}
	return s.print(done, func() { s.say("back to index %d, at index %d", done.To, done.Index) })
}

func (s *session) sayReverted(r api.Reverted, nothing bool) {
	if nothing {
		s.say("no change")
	}
	for _, g := range r.Graph {
		s.say("%s", changeText(g))
	}
	s.sayRoutes(r.Removed, r.Added, "")
}

// agrees asks a person. Nobody is asked where there is no terminal.
func (s *session) agrees(question string) bool {
	if !isTerminal(s.in) {
		return false
	}
	fprintf(s.err, "%s [y/N] ", question)
	answer, err := bufio.NewReader(s.in).ReadString('\n')
	answer = strings.ToLower(strings.TrimSpace(answer))
	return err == nil && (answer == "y" || answer == "yes")
}

// showsTerminal tells whether what is written is seen on a terminal.
func showsTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
