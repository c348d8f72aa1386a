package graph

import (
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// GroupCommands returns floe group and its subcommands.
func GroupCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "group", Short: "give NATS workers each event of a durable topic at least once",
			Long: `Manage durable queue groups. The NATS subscribers in a declared queue group share
the events of a durable topic. An event stays in the group's backlog until one of
these workers acknowledges it, even while no worker is connected.`,
			Example: "floe group list"},
		{Name: "add", Parent: "group", Args: "TOPIC NAME", Min: 2, Max: 2, Topic: command.FirstArg,
			Short: "declare a durable queue group",
			Long: `Declare a durable queue group on a durable topic. Its workers must acknowledge each
event, so deploy that first. TOPIC is a name, not a pattern. If the group exists,
nothing changes, except that --prefetch sets its prefetch and keeps its backlog.

A prefetch spreads slow jobs over all workers: each node then sends at most N
unanswered events for each worker, instead of 256 in all.`,
			Flags: func(f *pflag.FlagSet) {
				command.AddPlanFlags(f)
				flagvalue.AddWithoutDefault(f, flagvalue.Number(0, math.MinInt32, math.MaxInt32), "prefetch",
					"allow `N` unanswered events for each worker, from 1 to 256; 0 removes the limit")
				flagvalue.MarkNotInherited(f, "prefetch")
			},
			Example: "floe group add orders.new billing\nfloe group add videos.new encoders --prefetch 1",
			Run:     runGroupAdd},
		{Name: "list", Parent: "group", Args: "[TOPIC]", Max: 1, HasJSON: true, HasStale: true, Topic: command.FirstArg,
			Short:   "list the groups with their workers and backlogs, on all nodes",
			Example: "floe group list",
			Run:     runGroupList},
		{Name: "remove", Parent: "group", Args: "TOPIC NAME", Min: 2, Max: 2, Topic: command.FirstArg,
			Short: "remove a group and discard its backlog",
			Long: `Remove a group and discard its backlog. Workers that stay connected become an
ordinary queue group, which gets each event at most once.`,
			Flags:   command.AddPlanFlags,
			Example: "floe group remove orders.new billing",
			Run:     runGroupRemove},
	}
}

func runGroupAdd(ctx context.Context, s *command.Session, c *command.Call) error {
	add := func(to *client.Client) error { return to.AddGroup(ctx, c.Args[0], c.Args[1]) }
	if !c.Flags.Changed("prefetch") {
		return s.RunFlow(c, s.RequestFlow(c, add))
	}
	op := fsm.SetGroup{Topic: c.Args[0], Name: c.Args[1], Prefetch: int(c.Number("prefetch"))}
	if err := op.Check(); err != nil {
		return command.Usagef("%v", err)
	}
	set := func(to *client.Client) error { return to.SetGroup(ctx, op.Topic, op.Name, op.Prefetch) }
	return s.RunFlow(c, s.RequestFlow(c, set))
}

func runGroupRemove(ctx context.Context, s *command.Session, c *command.Call) error {
	remove := func(to *client.Client, name string) error {
		return to.RemoveGroup(ctx, c.Args[0], name)
	}
	return s.RunFlow(c, s.RemovalFlow(c, c.Args[1:], remove))
}

func runGroupList(ctx context.Context, s *command.Session, c *command.Call) error {
	all, err := s.Client.Groups(ctx, c.Args...)
	if err != nil {
		return err
	}
	for _, m := range all.Missing {
		console.Fprintf(s.Err, "warning: the backlogs on node %s are not counted: %s\n", m.Node, m.Reason)
	}
	return s.Print(all, func() {
		if hinted := s.HintIfEmpty(len(all.Groups), "no groups; floe group add TOPIC NAME declares one"); hinted {
			return
		}
		header := "TOPIC\tGROUP\tWORKERS\tBACKLOG\tOLDEST"
		showsPrefetch := slices.ContainsFunc(all.Groups, func(g api.Group) bool { return g.Prefetch != 0 }) // scripts match the other lines
		if showsPrefetch {
			header += "\tPREFETCH"
		}
		w := s.Columns(header)
		for _, g := range all.Groups {
			oldest := "-"
			if g.Backlog > 0 {
				oldest = (time.Duration(g.OldestSeconds) * time.Second).String()
			}
			console.Fprintf(w, "%s\t%s\t%d\t%d\t%s", g.Topic, g.Name, g.Workers, g.Backlog, oldest)
			if showsPrefetch {
				console.Fprintf(w, "\t%s", prefetchText(g.Prefetch))
			}
			console.Fprintf(w, "\n")
		}
		_ = w.Flush()
	})
}

func prefetchText(prefetch int) string {
	if prefetch == 0 {
		return "-"
	}
	return strconv.Itoa(prefetch)
}
