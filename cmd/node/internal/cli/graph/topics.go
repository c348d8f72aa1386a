package cli

import (
	"context"
	"errors"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

func topicCommands() []*command {
	return []*command{
		{name: "create", args: "TOPIC...", min: 1, max: -1, topic: everyArg, createsTopics: true, shell: true,
			short:   "create topics",
			long:    "Create topics. If several are given, existing ones are skipped with a warning.",
			example: "floe create A B C\nfloe create -- -dashed",
			run:     runCreate},
		{name: "destroy", args: "TOPIC...", min: 1, max: -1, topic: everyArg, shell: true,
			short: "remove topics with their links and subscriptions",
			long: `Remove topics with their incoming and outgoing links and their subscriptions. If
several are given, missing or refused ones are skipped with a warning. A topic
that a route points to (topic:NAME) needs --force; the route stays. On a terminal
the command asks before it discards durable events.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("force", false, "even if a route points to the topic")
				addPlanFlags(f)
			},
			example: "floe destroy A\nfloe destroy B --force",
			run:     runDestroy},
		{name: "topics", hasJSON: true, hasStale: true, shell: true,
			short:   "list the topics",
			example: "floe topics --json",
			run:     runTopics},
		{name: "subscribers", args: "[TOPIC...]", max: -1, hasJSON: true, hasStale: true, shell: true, topic: everyArg,
			short: "list the subscribers and links of topics",
			long: `List the subscribers of the given topics, or of all. Stdout has the format of
icestormadmin: the Ice subscribers, and the link targets marked as links. The NATS
and HTTP subscribers of all nodes, including floe sub, go to stderr, at most 10
per topic; --all lists them all on stdout instead. The backlogs of Ice subscribers
on the queried node go to stderr too. --json adds that node's counters: state,
events queued, delivered and dropped, age of the oldest, last error.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("all", false, "list NATS and HTTP subscribers on stdout too")
				markNotInherited(f, "all")
			},
			example: "floe subscribers A\nfloe subscribers A --all --json",
			run:     runSubscribers},
		{name: "unsubscribe", args: "TOPIC IDENTITY", min: 2, max: 2, shell: true, topic: firstArg,
			short:   "remove a subscriber, named by its Ice identity",
			flags:   addPlanFlags,
			example: "floe unsubscribe A category/name",
			run:     runUnsubscribe},
	}
}

func runCreate(ctx context.Context, s *session, c *call) error {
	return s.each(c.args, func(name string) error {
		_, err := s.client.Create(ctx, name)
		return err
	})
}

func runDestroy(ctx context.Context, s *session, c *call) error {
	destroy := func(to *client.Client, name string) error { return to.Destroy(ctx, name, c.bool("force")) }
	return s.runFlow(c, s.removalFlow(c, c.args, destroy))
}

// each calls do for every name. If there are several names, a refusal is only a warning, as in icestormadmin. Any other
// error stops the loop, and so does a lack of credentials or permissions.
func (s *session) each(names []string, do func(string) error) error {
	for _, name := range names {
		err := do(name)
		if err == nil {
			continue
		}
		var e *api.Error
		if len(names) == 1 || !errors.As(err, &e) || e.Kind.Exit() != api.ExitRefused ||
			e.Kind == api.Cancelled || e.Kind == api.Unauthorized || e.Kind == api.Forbidden {
			return err
		}
		s.warn("warning", err)
	}
	return nil
}

func runTopics(ctx context.Context, s *session, _ *call) error {
	all, err := s.client.Topics(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		s.hintIfEmpty(len(all), "no topics yet; floe create A creates one")
		for _, t := range all {
			s.linef("%s", t.Name)
		}
	})
}

func runUnsubscribe(ctx context.Context, s *session, c *call) error {
	if c.args[1] == "" {
		return usagef("`unsubscribe' needs the identity of a subscriber")
	}
	unsubscribe := func(to *client.Client, identity string) error { return to.Unsubscribe(ctx, c.args[0], identity) }
	return s.runFlow(c, s.removalFlow(c, c.args[1:], unsubscribe))
}
