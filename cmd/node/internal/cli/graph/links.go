package graph

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/security"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// LinkCommands returns floe link, unlink and links.
func LinkCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "link", Args: "FROM TO [COST]", Min: 1, Max: 3, Topic: command.TwoArgs, Shell: true,
			Short: "link a topic to another",
			Long: `Link a topic to another. An event published on FROM reaches TO's subscribers, and
goes no further, if COST is 0 (the default) or the event's cost is at most COST.
As in IceStorm, a topic linked to itself delivers each event twice. CLUSTER/TOPIC
names a topic of another floe cluster; see floe clusters. With --to-messages
instead of TO, events are routed as RMR messages of that type and subscription id.

With --at, TO is INSTANCE/TOPIC of an IceStorm or another Ice server, which must
respond and have that topic. The address is its endpoints or @ADAPTER, after any
proxy options: '-s:ssl -h HOST -p 10001'. With --replace, a link keeps its backlog.
Without COST, one to another cluster or server keeps its cost too, and any other
gets 0. Without --at it keeps its address, unless TO names the registered
cluster that it reaches, which converts it.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("replace", false, "change the cost or address of an existing link atomically")
				f.Var(flagvalue.Text(""), "at", "link to a topic of the Ice server at this `ADDRESS`")
				addToMessages(f)
			},
			Example: "floe link A B 5\nfloe link A B -3 --replace\nfloe link A --to-messages 12050/3 5\n" +
				"floe link A Old/X 5 --replace --at 'tcp -h 10.1.0.1 -p 10000'",
			Run: runLink},
		{Name: "unlink", Args: "FROM TO", Min: 1, Max: 2, Topic: command.TwoArgs, Shell: true,
			Short: "remove a link",
			Flags: func(f *pflag.FlagSet) {
				addToMessages(f)
				command.AddPlanFlags(f)
			},
			Example: "floe unlink A B\nfloe unlink A --to-messages 12050/3",
			Run:     runUnlink},
		{Name: "links", Args: "[TOPIC]", Max: 1, HasJSON: true, HasStale: true, Shell: true, Topic: command.FirstArg,
			Short: "list the links, of one topic or of all",
			Long: `List the links of one topic or of all. With --incoming, list the links that lead to
them instead, including links from other floe clusters, as CLUSTER/TOPIC. Without
it, links from other clusters are noted on stderr. A link that was made with --at
or through Ice is known only at its source, where its address is noted too.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("incoming", false, "list links by their target, including those from other clusters")
			},
			Example: "floe links\nfloe links A --json\nfloe links B --incoming",
			Run:     runLinks},
	}
}

func runLink(ctx context.Context, s *command.Session, c *command.Call) error {
	req, err := LinkRequest(c)
	if err != nil {
		return err
	}
	send := s.Client.Link
	mayBeRemote := req.Cluster != "" || strings.Contains(req.To, "/")
	if mayBeRemote && !req.Messages {
		far := farClient(s)
		defer far.Close()
		send = far.Link

		const withCost = 3 // FROM TO COST
		if req.Replace && len(c.Args) < withCost {
			if req.Cost, err = remoteCost(ctx, s, req); err != nil {
				return err
			}
			if req.Cost == 0 { // the node may know the link under another name
				send = far.LinkWithoutCost
			}
		}
	}
	link, err := send(ctx, req)
	if err == nil {
		s.PrintWarnings(link.WarningsFor(req))
	}
	if req.At != "" {
		return withAddressHint(err)
	}
	return WithReplaceHint(err)
}

// remoteCost returns the cost of the link to another cluster or server that req replaces, or 0 if there is none.
func remoteCost(ctx context.Context, s *command.Session, req api.NewLink) (int32, error) {
	to := req.To
	if req.Cluster != "" {
		to = req.Cluster + "/" + req.To
	}

	all, err := s.Client.TopicLinks(ctx, req.From)
	for _, l := range all {
		if l.To == to && l.Remote != "" && l.Remote != api.ToMessages {
			return l.Cost, nil
		}
	}
	return 0, err
}

// withAddressHint explains the refusal of a link with --at.
func withAddressHint(err error) error {
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Kind == api.LinkExists {
		const hint = "; --replace changes this link's cost and address, and its backlog follows"
		return &api.Error{Kind: refused.Kind, Message: refused.Message + hint}
	}
	return err
}

// LinkRequest converts a call of floe link to its request.
func LinkRequest(c *command.Call) (api.NewLink, error) {
	req, rest, err := linkEnds("link", c)
	if err != nil {
		return req, err
	}
	req.Replace = c.Bool("replace")
	req.At = c.Text("at")
	if c.Flags.Changed("at") && req.At == "" {
		return req, command.Usagef("--at needs an address, such as 'tcp -h HOST -p 10000'")
	}
	switch len(rest) {
	case 0:
	case 1:
		if req.Cost, err = api.ParseCost(rest[0]); err != nil {
			return req, command.Usagef("%v", err)
		}
	default:
		return req, command.Usagef("`link' takes TO or --to-messages, not both")
	}
	return req, nil
}

// WithReplaceHint suggests --replace if err says that the link exists.
func WithReplaceHint(err error) error {
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Kind == api.LinkExists {
		return &api.Error{Kind: refused.Kind, Message: refused.Message + "; --replace changes its cost"}
	}
	return err
}

// warnUnencrypted names the links that carry events to another cluster in plaintext. It writes to stderr, because
// scripts parse the list of links.
func warnUnencrypted(s *command.Session, links ...api.Link) {
	for _, l := range links {
		if warning := l.EncryptionWarning(); warning != "" {
			s.PrintWarnings([]string{warning})
		}
	}
}

func runUnlink(ctx context.Context, s *command.Session, c *command.Call) error {
	req, rest, err := linkEnds("unlink", c)
	switch {
	case err != nil:
		return err
	case len(rest) > 0:
		return command.Usagef("`unlink' takes TO or --to-messages, not both")
	case req.Cluster != "" && !req.Messages:
		req.To = req.Cluster + "/" + req.To
	}
	unlink := func(to *client.Client, target string) error {
		if req.Messages {
			return to.UnlinkMessages(ctx, req.From, target)
		}
		return to.Unlink(ctx, req.From, target)
	}
	return s.RunFlow(c, s.RemovalFlow(c, []string{req.To}, unlink))
}

func addToMessages(f *pflag.FlagSet) {
	f.Var(flagvalue.Text(""), "to-messages", "send events as RMR messages of this `MTYPE[/SUBID]`")
}

// linkEnds parses the source and target of a link, and returns the remaining arguments.
func linkEnds(name string, c *command.Call) (req api.NewLink, rest []string, err error) {
	req.From = c.Args[0]
	if text := c.Text("to-messages"); text != "" {
		m, err := topics.ParseMessages(text)
		if err != nil {
			return req, nil, command.Usagef("--to-messages: %v", err)
		}
		if len(c.Instances) > 1 && c.Instances[1] != "" {
			return req, nil, command.Usagef("`%s' takes TO or --to-messages, not both", name)
		}
		req.To, req.Messages = m.String(), true
		return req, c.Args[1:], nil
	}
	if len(c.Args) < 2 {
		return req, nil, command.Usagef("`%s' takes a topic, and a second one or --to-messages", name)
	}
	req.To = c.Args[1]
	if len(c.Instances) > 1 {
		req.Cluster = c.Instances[1]
	}
	return req, c.Args[2:], nil
}

func runLinks(ctx context.Context, s *command.Session, c *command.Call) error {
	topic := strings.Join(c.Args, "")
	if c.Bool("incoming") {
		return listIncoming(ctx, s, topic)
	}
	all, err := links(ctx, s, c.Args)
	if err != nil {
		return err
	}
	return s.Print(all, func() {
		if topic == "" {
			s.HintIfEmpty(len(all), "no links; floe link FROM TO [COST] creates one")
		} else {
			s.HintIfEmpty(len(all), "no outgoing links; --incoming lists the links that lead to the topic")
		}
		for _, l := range all {
			s.Linef("%s to %s with cost %d", l.From, l.To, l.Cost)
		}
		noteIceAddresses(s, all)
		noteTargetsWithSlashes(s, all)
		warnUnencrypted(s, all...)
		noteLinksFromClusters(ctx, s, topic)
	})
}

// noteIceAddresses tells the links to an Ice address from those to a registered cluster. It writes to stderr, because
// stdout has the format of icestormadmin.
func noteIceAddresses(s *command.Session, links []api.Link) {
	for _, l := range links {
		if l.At != "" {
			console.Fprintf(s.Err, "through Ice: %s to %s at %q\n", l.From, l.To, l.At)
		}
	}
}

// noteTargetsWithSlashes says where each target with a slash is, if some topic has a slash in its own name. Otherwise a
// slash always follows a cluster. It writes to stderr, as noteIceAddresses does.
func noteTargetsWithSlashes(s *command.Session, links []api.Link) {
	hasOwnSlash := func(l api.Link) bool {
		_, topic := splitTarget(l)
		return strings.Contains(l.From+topic, "/")
	}
	links = slices.DeleteFunc(slices.Clone(links), func(l api.Link) bool { return l.Remote == api.ToMessages })
	if !slices.ContainsFunc(links, hasOwnSlash) {
		return
	}

	for _, l := range links {
		switch cluster, topic := splitTarget(l); {
		case cluster != "":
			console.Fprintf(s.Err, "to another cluster: %s to the topic %q of %s\n", l.From, topic, cluster)
		case l.Remote == "" && strings.Contains(topic, "/"):
			console.Fprintf(s.Err, "within this cluster: %s to the topic %q\n", l.From, topic)
		}
	}
}

// splitTarget returns the cluster or Ice server of a link's target, which is "" for a local one, and the topic's own name.
func splitTarget(l api.Link) (cluster, topic string) {
	if l.Remote == "" {
		return "", l.To
	}
	cluster, topic, _ = strings.Cut(l.To, "/")
	return cluster, topic
}

func listIncoming(ctx context.Context, s *command.Session, topic string) error {
	all, err := s.Client.IncomingLinks(ctx, topic)
	if err != nil {
		return err
	}
	return s.Print(all, func() {
		s.HintIfEmpty(len(all), "no incoming links")
		defer security.NoteLinkAccess(s, all)
		for _, l := range all {
			s.Linef("%s to %s with cost %d", l.From, l.To, l.Cost)
		}
	})
}

// noteLinksFromClusters names the links from other clusters to a topic, or to any if it is "". It writes to stderr,
// because scripts parse the lists of links and clusters.
func noteLinksFromClusters(ctx context.Context, s *command.Session, topic string) {
	all, _ := s.Client.IncomingLinks(ctx, topic) // the list itself does not depend on this note
	for _, l := range all {
		if l.Cluster != "" {
			console.Fprintf(s.Err, "incoming: %s to %s with cost %d\n", l.From, l.To, l.Cost)
		}
	}
}

func links(ctx context.Context, s *command.Session, topic []string) ([]api.Link, error) {
	if len(topic) == 0 {
		return s.Client.Links(ctx)
	}
	return s.Client.TopicLinks(ctx, topic[0])
}
