package monitor

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

const (
	// clientsPage is the number of clients that one request fetches.
	clientsPage = 1000
	// shownSubscriptions limits the subscriptions in a row of the table.
	shownSubscriptions = 3
)

// ClientCommands returns floe clients and floe disconnect.
func ClientCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "clients", Args: "[CLIENT]", Max: 1, HasJSON: true, Shell: true,
			Short: "list the clients of all nodes and protocols",
			Long: `List NATS connections, HTTP event streams such as floe sub, Ice connections, Ice
subscribers and RMR connections. IN/S and OUT/S are the events per second from and
to a client, and BACKLOG the events that wait for it. An Ice subscriber or a durable
queue group is listed once, with the sums of all nodes. With the id of a CLIENT,
print its details.

It needs no leader. Nodes that do not respond are named on stderr, and so is the
--after for the next page if --limit cuts the list short.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Text(""), "topic", "only the subscribers of this `TOPIC` or subject, also by pattern")
				f.Var(flagvalue.Text(""), "match", "only clients with a subscription that overlaps this `PATTERN`")
				f.Var(flagvalue.Text(""), "protocol", "only this `PROTOCOL`: nats, http, ice, rmr or group")
				f.Var(flagvalue.Text(""), "node", "only the clients of the node with this `ID`")
				f.Var(flagvalue.Text("id"), "sort", "`ORDER`: id, or backlog for the largest first")
				f.Var(flagvalue.Number(0, 0, math.MaxInt32), "limit", "list at most this many; 0: all")
				f.Var(flagvalue.Text(""), "after", "continue a list at this `CURSOR`")
			},
			Example: "floe clients\nfloe clients --topic A --json\nfloe clients --sort backlog --limit 10",
			Run:     runClients},
		{Name: "disconnect", Args: "CLIENT", Min: 1, Max: 1, Shell: true,
			Short: "close the connection of a client",
			Long: `Close the connection of a client, named by its id in floe clients, and drop its
backlog. Most libraries connect again; to keep a client out, remove its token. An
Ice subscriber has no connection of its own: use floe unsubscribe.`,
			Example: "floe disconnect n1/nats-2", RunBy: "TestDisconnectEachProtocol",
			Run: func(ctx context.Context, s *command.Session, c *command.Call) error {
				done, err := s.Client.Disconnect(ctx, c.Args[0])
				if err == nil {
					s.Linef("%s", done.Message)
				}
				return err
			}},
	}
}

func clientsQuery(c *command.Call) (client.ClientsQuery, error) {
	q := client.ClientsQuery{
		Match: c.Text("match"), Node: c.Text("node"), After: c.Text("after"), ByBacklog: c.Text("sort") == "backlog",
	}
	if c.Flags.Changed("topic") {
		q.Topic = new(c.Text("topic"))
	}
	if len(c.Args) > 0 {
		q.ID = c.Args[0]
	}
	protocol := c.Text("protocol")
	if protocol != "" {
		q.Protocols = []string{protocol}
	}
	switch {
	case q.Topic != nil && q.Match != "":
		return q, command.Usagef("--topic and --match are mutually exclusive")
	case !q.ByBacklog && c.Text("sort") != "id":
		return q, command.Usagef("--sort %q must be id or backlog", c.Text("sort"))
	case !slices.Contains([]string{"", "nats", "http", "ice", "rmr", "group"}, protocol):
		return q, command.Usagef("--protocol %q must be nats, http, ice, rmr or group", protocol)
	case len(c.Args) > 0 && q.ID == "":
		return q, command.Usagef("the id of a client is not empty")
	}
	return q, nil
}

func runClients(ctx context.Context, s *command.Session, c *command.Call) error {
	q, err := clientsQuery(c)
	if err != nil {
		return err
	}
	limit, byBacklog := int(c.Number("limit")), q.ByBacklog
	if limit == 0 && q.After == "" {
		q.ByBacklog = false // backlogs change between pages, so only the order by id is sure to list every client
	}
	list, err := listClients(ctx, s, q, limit)
	if err != nil {
		return err
	}
	all := list.Clients
	if len(all) == 0 && len(list.Missing) > 0 && (q.ID != "" || q.Node != "") { // an empty list would be a guess
		return &api.Error{Kind: api.Unreachable, Message: missingText(list.Missing[0])}
	}
	warnMissing(s, list.Missing)
	if q.ID != "" && len(all) == 0 {
		return &api.Error{Kind: api.NoSuchClient, Message: fmt.Sprintf("no client %q is connected", q.ID)}
	}
	if byBacklog {
		slices.SortStableFunc(all, func(a, b api.Client) int { return cmp.Compare(b.Backlog, a.Backlog) })
	}
	err = s.Print(all, func() {
		if q.ID != "" && len(all) == 1 {
			printClient(s, all[0])
		} else if !s.HintIfEmpty(len(all), "no clients") {
			printClients(s, all)
		}
	})
	if list.Next != "" {
		console.Fprintf(s.Err, "listed %d of %d clients; for more, add --after %s\n", len(all), list.Total, shellescape.Quote(list.Next))
	}
	return err
}

// listClients fetches pages until it has limit clients, or all if limit is 0, and returns them as one page.
func listClients(ctx context.Context, s *command.Session, q client.ClientsQuery, limit int) (api.Clients, error) {
	out, listed := api.Clients{Clients: []api.Client{}}, map[string]bool{}
	for limit = cmp.Or(limit, math.MaxInt); ; q.After = out.Next {
		q.Limit = min(clientsPage, limit-len(out.Clients))
		page, err := s.Client.Clients(ctx, q)
		if err != nil {
			return out, err
		}
		for _, c := range page.Clients {
			if !listed[c.ID] { // its backlog has shrunk since an earlier page
				listed[c.ID], out.Clients = true, append(out.Clients, c)
			}
		}
		out.Total, out.Next, out.Missing = page.Total, page.Next, addMissing(out.Missing, page.Missing)
		if out.Next == "" || len(out.Clients) >= limit {
			return out, nil
		}
	}
}

func addMissing(all, more []api.MissingNode) []api.MissingNode {
	for _, m := range more {
		if !slices.ContainsFunc(all, func(known api.MissingNode) bool { return known.Node == m.Node }) {
			all = append(all, m)
		}
	}
	return all
}

func warnMissing(s *command.Session, all []api.MissingNode) {
	for _, m := range all {
		s.Warn("warning", &api.Error{Message: missingText(m)})
	}
}

func missingText(m api.MissingNode) string {
	return fmt.Sprintf("the clients of node %s are missing: %s", m.Node, m.Reason)
}

func printClients(s *command.Session, all []api.Client) {
	w := s.Columns("CLIENT\tADDRESS\tNAME\tPRINCIPAL\tIN/S\tOUT/S\tBACKLOG\tSUBSCRIPTIONS")
	for _, c := range all {
		counters := console.Verbatim(console.Sprintf("%.1f\t%.1f\t%d", c.PublishRate, c.DeliverRate, c.Backlog))
		if c.CountersHidden {
			counters = "-\t-\t-"
		}
		console.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", c.ID, cmp.Or(c.Address, "-"), cmp.Or(c.Name, "-"),
			cmp.Or(c.Principal, "-"), counters, cmp.Or(subscriptionsText(c, shownSubscriptions), "-"))
	}
	_ = w.Flush() // a failed write to stdout has no remedy
}

// subscriptionsText lists at most limit of a client's subscriptions.
func subscriptionsText(c api.Client, limit int) string {
	var parts []string
	for _, name := range c.Subscriptions[:min(limit, len(c.Subscriptions))] {
		if groups := c.QueueGroups[name]; len(groups) > 0 {
			name += " (queue " + strings.Join(groups, ", ") + ")"
		}
		parts = append(parts, name)
	}
	if more := c.SubscriptionCount - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("%d more", more))
	}
	for _, pattern := range c.Suspended[:min(limit, len(c.Suspended))] {
		parts = append(parts, pattern+" (suspended: no grant)")
	}
	return strings.Join(parts, ", ")
}

func printClient(s *command.Session, c api.Client) {
	field := func(name, value string) {
		if value != "" {
			s.Linef("%-14s %s", name+":", value)
		}
	}
	field("client", c.ID)
	field("protocol", strings.Join(slices.Compact([]string{c.Protocol, c.Kind}), " "))
	field("node", c.Node)
	field("address", c.Address)
	field("name", c.Name)
	field("library", c.Library)
	field("principal", c.Principal)
	if !c.Since.IsZero() {
		field("since", c.Since.Format("2006-01-02T15:04:05Z"))
	}
	if !c.CountersHidden {
		field("published", fmt.Sprintf("%d, %.1f/s", c.Published, c.PublishRate))
		field("delivered", fmt.Sprintf("%d, %.1f/s", c.Delivered, c.DeliverRate))
		field("dropped", fmt.Sprint(c.Dropped))
		field("backlog", fmt.Sprintf("%d, %d bytes, oldest %s", c.Backlog, c.BacklogBytes, backlogAgeText(c.OldestSeconds)))
	}
	field("subscriptions", subscriptionsText(c, math.MaxInt))
}
