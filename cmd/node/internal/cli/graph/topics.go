package graph

import (
	"context"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/monitor"
	"floe/transport/http/client"
)

// TopicCommands returns the commands that create, list and remove topics and their subscribers.
func TopicCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "create", Args: "TOPIC...", Min: 1, Max: -1, Topic: command.EveryArg, CreatesTopics: true, Shell: true,
			Short:   "create topics",
			Long:    "Create topics. If several are given, existing ones are skipped with a warning.",
			Example: "floe create A B C\nfloe create -- -dashed",
			Run:     runCreate},
		{Name: "destroy", Args: "TOPIC...", Min: 1, Max: -1, Topic: command.EveryArg, Shell: true,
			Short: "remove topics with their links and subscriptions",
			Long: `Remove topics with their incoming and outgoing links and their subscriptions. If
several are given, missing or refused ones are skipped with a warning. A topic
that a route points to (topic:NAME) needs --force; the route stays. On a terminal
the command asks before it discards durable events.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("force", false, "even if a route points to the topic")
				command.AddPlanFlags(f)
			},
			Example: "floe destroy A\nfloe destroy B --force",
			Run:     runDestroy},
		{Name: "topics", Args: "[TOPIC...]", Max: -1, HasJSON: true, HasStale: true, Shell: true, Topic: command.EveryArg,
			Short: "list the topics",
			Long: `List the names of all topics. With --wide, describe the given topics, or all:
their subscribers by protocol, durable queue groups, link targets, backlog and
policy. BACKLOG counts the events that wait on any node, once for each receiver.
It is complete while no node has a backlog for more than 1000 topics. A row names
three groups and three links; --json has all.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("wide", false, "show subscribers, queue groups, links, backlog and policy")
				flagvalue.MarkNotInherited(f, "wide")
			},
			Example: "floe topics --json\nfloe topics --wide\nfloe topics --wide A B",
			Run:     runTopics},
		{Name: "subscribers", Args: "[TOPIC...]", Max: -1, HasJSON: true, HasStale: true, Shell: true, Topic: command.EveryArg,
			Short: "list the subscribers and links of topics",
			Long: `List the subscribers of the given topics, or of all. Stdout has the format of
icestormadmin: the Ice subscribers, and the link targets marked as links. The NATS
and HTTP subscribers of all nodes, including floe sub, go to stderr, at most 10
per topic; --all lists them all on stdout instead. A durable queue group is listed
as group/NAME. The backlogs on the queried node go to stderr too, as does the
error of each delivery that it retries. --json adds that node's counters: state,
events queued, delivered and dropped, age of the oldest, last error.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("all", false, "list NATS and HTTP subscribers on stdout too")
				flagvalue.MarkNotInherited(f, "all")
			},
			Example: "floe subscribers A\nfloe subscribers A --all --json",
			Run:     monitor.RunSubscribers},
		{Name: "unsubscribe", Args: "TOPIC IDENTITY", Min: 2, Max: 2, Shell: true, Topic: command.FirstArg,
			Short:   "remove a subscriber, named by its Ice identity or as group/NAME",
			Flags:   command.AddPlanFlags,
			Example: "floe unsubscribe A category/name",
			Run:     runUnsubscribe},
	}
}

func runCreate(ctx context.Context, s *command.Session, c *command.Call) error {
	return s.Each(c.Args, func(name string) error {
		_, err := s.Client.Create(ctx, name)
		return err
	})
}

func runDestroy(ctx context.Context, s *command.Session, c *command.Call) error {
	destroy := func(to *client.Client, name string) error { return to.Destroy(ctx, name, c.Bool("force")) }
	return s.RunFlow(c, s.RemovalFlow(c, c.Args, destroy))
}

func runTopics(ctx context.Context, s *command.Session, c *command.Call) error {
	if c.Bool("wide") {
		return monitor.DescribeTopics(ctx, s, c.Args)
	}
	all, err := s.Client.Topics(ctx)
	if err != nil {
		return err
	}
	return s.Print(all, func() {
		s.HintIfEmpty(len(all), "no topics yet; floe create A creates one")
		for _, t := range all {
			s.Linef("%s", t.Name)
		}
	})
}

func runUnsubscribe(ctx context.Context, s *command.Session, c *command.Call) error {
	if c.Args[1] == "" {
		return command.Usagef("`unsubscribe' needs the identity of a subscriber")
	}
	unsubscribe := func(to *client.Client, identity string) error { return to.Unsubscribe(ctx, c.Args[0], identity) }
	return s.RunFlow(c, s.RemovalFlow(c, c.Args[1:], unsubscribe))
}
