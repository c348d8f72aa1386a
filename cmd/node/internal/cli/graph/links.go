package cli

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func linkCommands() []*command {
	return []*command{
		{name: "link", args: "FROM TO [COST]", min: 1, max: 3, topic: twoArgs, shell: true,
			short: "link a topic to another",
			long: `Link a topic to another. An event published on FROM reaches TO's subscribers, and
goes no further, if COST is 0 (the default) or the event's cost is at most COST.
As in IceStorm, a topic linked to itself delivers each event twice. CLUSTER/TOPIC
names a topic of another floe cluster; see floe clusters. With --to-messages
instead of TO, events are routed as RMR messages of that type and subscription id.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("replace", false, "change the cost of an existing link atomically")
				addToMessages(f)
			},
			example: "floe link A B 5\nfloe link A B -3 --replace\nfloe link A --to-messages 12050/3 5",
			run:     runLink},
		{name: "unlink", args: "FROM TO", min: 1, max: 2, topic: twoArgs, shell: true,
			short: "remove a link",
			flags: func(f *pflag.FlagSet) {
				addToMessages(f)
				addPlanFlags(f)
			},
			example: "floe unlink A B\nfloe unlink A --to-messages 12050/3",
			run:     runUnlink},
		{name: "links", args: "[TOPIC]", max: 1, hasJSON: true, hasStale: true, shell: true, topic: firstArg,
			short: "list the links, of one topic or of all",
			long: `List the links of one topic or of all. With --incoming, list the links that lead to
them instead, including links from other floe clusters, as CLUSTER/TOPIC. Without
it, links from other clusters are noted on stderr.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("incoming", false, "list links by their target, including those from other clusters")
			},
			example: "floe links\nfloe links A --json\nfloe links B --incoming",
			run:     runLinks},
	}
}

func runLink(ctx context.Context, s *session, c *call) error {
	req, err := linkRequest(c)
	if err != nil {
		return err
	}
	to := s.client
	mayBeRemote := req.Cluster != "" || strings.Contains(req.To, "/")
	if mayBeRemote && !req.Messages {
		to = s.farClient()
		defer to.Close()
	}
	link, err := to.Link(ctx, req)
	if err == nil {
		s.warnUnencrypted(link)
	}
	if err == nil && link.Cost != req.Cost {
		fprintf(s.err, "the repaired link keeps its cost %d; --replace changes it\n", link.Cost)
	}
	if link.LowerSizeMax > 0 {
		fprintf(s.err, "warning: the cluster of %q has a lower --message-size-max (%d bytes); the link drops larger events, "+
			"or sets them aside if %q is durable\n", link.To, link.LowerSizeMax, link.From)
	}
	if link.EndsDurability {
		s.printWarnings([]string{link.DurabilityWarning()})
	}
	return withReplaceHint(err)
}

func linkRequest(c *call) (api.NewLink, error) {
	req, rest, err := linkEnds("link", c)
	if err != nil {
		return req, err
	}
	req.Replace = c.bool("replace")
	switch len(rest) {
	case 0:
	case 1:
		if req.Cost, err = api.ParseCost(rest[0]); err != nil {
			return req, usagef("%v", err)
		}
	default:
		return req, usagef("`link' takes TO or --to-messages, not both")
	}
	return req, nil
}

func withReplaceHint(err error) error {
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Kind == api.LinkExists {
		return &api.Error{Kind: refused.Kind, Message: refused.Message + "; --replace changes its cost"}
	}
	return err
}

// warnUnencrypted names the links that carry events to another cluster in plaintext. It writes to stderr, because
// scripts parse the list of links.
func (s *session) warnUnencrypted(links ...api.Link) {
	for _, l := range links {
		if l.Encrypted != nil && !*l.Encrypted {
			fprintf(s.err, "warning: the link from %q to %q is unencrypted; %s\n", l.From, l.To, server.EncryptLinksHint)
		}
	}
}

func runUnlink(ctx context.Context, s *session, c *call) error {
	req, rest, err := linkEnds("unlink", c)
	switch {
	case err != nil:
		return err
	case len(rest) > 0:
		return usagef("`unlink' takes TO or --to-messages, not both")
	case req.Cluster != "" && !req.Messages:
		req.To = req.Cluster + "/" + req.To
	}
	unlink := func(to *client.Client, target string) error {
		if req.Messages {
			return to.UnlinkMessages(ctx, req.From, target)
		}
		return to.Unlink(ctx, req.From, target)
	}
	return s.runFlow(c, s.removalFlow(c, []string{req.To}, unlink))
}

func addToMessages(f *pflag.FlagSet) {
	f.Var(newText(""), "to-messages", "send events as RMR messages of this `MTYPE[/SUBID]`")
}

// linkEnds parses the source and target of a link, and returns the remaining arguments.
func linkEnds(name string, c *call) (req api.NewLink, rest []string, err error) {
	req.From = c.args[0]
	if text := c.text("to-messages"); text != "" {
		m, err := topics.ParseMessages(text)
		if err != nil {
			return req, nil, usagef("--to-messages: %v", err)
		}
		if len(c.instances) > 1 && c.instances[1] != "" {
			return req, nil, usagef("`%s' takes TO or --to-messages, not both", name)
		}
		req.To, req.Messages = m.String(), true
		return req, c.args[1:], nil
	}
	if len(c.args) < 2 {
		return req, nil, usagef("`%s' takes a topic, and a second one or --to-messages", name)
	}
	req.To = c.args[1]
	if len(c.instances) > 1 {
		req.Cluster = c.instances[1]
	}
	return req, c.args[2:], nil
}

func runLinks(ctx context.Context, s *session, c *call) error {
	topic := strings.Join(c.args, "")
	if c.bool("incoming") {
		return listIncoming(ctx, s, topic)
	}
	all, err := s.links(ctx, c.args)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		if topic == "" {
			s.hintIfEmpty(len(all), "no links; floe link FROM TO [COST] creates one")
		} else {
			s.hintIfEmpty(len(all), "no outgoing links; --incoming lists the links that lead to the topic")
		}
		for _, l := range all {
			s.linef("%s to %s with cost %d", l.From, l.To, l.Cost)
		}
		s.warnUnencrypted(all...)
		noteLinksFromClusters(ctx, s, topic)
	})
}

func listIncoming(ctx context.Context, s *session, topic string) error {
	all, err := s.client.IncomingLinks(ctx, topic)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		s.hintIfEmpty(len(all), "no incoming links")
		defer s.noteLinkAccess(all)
		for _, l := range all {
			s.linef("%s to %s with cost %d", l.From, l.To, l.Cost)
		}
	})
}

// noteLinksFromClusters names the links from other clusters to a topic, or to any if it is "". It writes to stderr,
// because scripts parse the lists of links and clusters.
func noteLinksFromClusters(ctx context.Context, s *session, topic string) {
	all, _ := s.client.IncomingLinks(ctx, topic) // v0.3.0 lacks the endpoint
	for _, l := range all {
		if l.Cluster != "" {
			fprintf(s.err, "incoming: %s to %s with cost %d\n", l.From, l.To, l.Cost)
		}
	}
}

func (s *session) links(ctx context.Context, topic []string) ([]api.Link, error) {
	if len(topic) == 0 {
		return s.client.Links(ctx)
	}
	return s.client.TopicLinks(ctx, topic[0])
}
