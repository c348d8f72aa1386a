package cli

import (
	"context"
	"errors"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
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
several are given, missing ones are skipped with a warning. A topic that a route
points to (topic:NAME) needs --force; the route stays.`,
			flags:   func(f *pflag.FlagSet) { f.Bool("force", false, "even if a route points to the topic") },
			example: "floe destroy A\nfloe destroy B --force",
			run:     runDestroy},
		{name: "topics", hasJSON: true, hasStale: true, shell: true,
			short:   "list the topics",
			example: "floe topics --json",
			run:     runTopics},
		{name: "subscribers", args: "[TOPIC...]", max: -1, hasJSON: true, hasStale: true, shell: true, topic: everyArg,
			short: "list the subscribers and links of topics",
			long: `List the subscribers of the given topics, or of all. As in IceStorm, link targets
are listed too, marked as links. floe sub and HTTP streams are not listed; floe
trace topic shows them. The size and age of each backlog on the queried node go to
stderr. --json adds that node's counters: state, events queued, delivered and
dropped, age of the oldest, last error.`,
			example: "floe subscribers A",
			run:     runSubscribers},
		{name: "unsubscribe", args: "TOPIC IDENTITY", min: 2, max: 2, shell: true, topic: firstArg,
			short:   "remove a subscriber, named by its Ice identity",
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
	return s.each(c.args, func(name string) error { return s.client.Destroy(ctx, name, c.bool("force")) })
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
			e.Kind == api.Unauthorized || e.Kind == api.Forbidden {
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

func runSubscribers(ctx context.Context, s *session, c *call) error {
	all, err := s.client.Subscribers(ctx, c.args...)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		s.hintIfEmpty(len(all), "no Ice subscribers; to see a topic's events, run floe sub TOPIC")
		s.printByTopic(c.args, all)
	})
}

// printByTopic prints subscribers in the format of icestormadmin, with a heading for every requested topic.
func (s *session) printByTopic(requested []string, all []api.Subscriber) {
	by := map[string][]api.Subscriber{}
	for _, sub := range all {
		by[sub.Topic] = append(by[sub.Topic], sub)
	}
	order := requested
	if len(requested) == 0 {
		order = topicOrder(all)
	}
	for _, topic := range order {
		s.linef("%s: subscribers:", topic)
		for _, sub := range by[topic] {
			mark := ""
			if sub.Link {
				mark = " (link)"
			}
			s.linef("\t%s%s", sub.Identity, mark)
			s.printBacklog(sub)
		}
	}
}

func topicOrder(all []api.Subscriber) []string {
	var order []string
	for i, sub := range all {
		if i == 0 || all[i-1].Topic != sub.Topic {
			order = append(order, sub.Topic)
		}
	}
	return order
}

func runUnsubscribe(ctx context.Context, s *session, c *call) error {
	if c.args[1] == "" {
		return usagef("`unsubscribe' needs the identity of a subscriber")
	}
	return s.client.Unsubscribe(ctx, c.args[0], c.args[1])
}
