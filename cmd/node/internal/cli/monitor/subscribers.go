package monitor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// Without --all, floe subscribers names at most namedConnections NATS and HTTP subscribers for each of the first
// namedTopics topics that have any. It counts the others.
const (
	namedConnections = 10
	namedTopics      = 20
)

// subscriberRow is an item of floe subscribers --json. For a NATS or HTTP subscriber, the identity is the client's id.
type subscriberRow struct {
	api.Subscriber
	Client *api.Client `json:"client,omitempty"`
}

// RunSubscribers runs floe subscribers.
func RunSubscribers(ctx context.Context, s *command.Session, c *command.Call) error {
	replicated, err := s.Client.Subscribers(ctx, c.Args...)
	if err != nil {
		return err
	}
	rows, unnamed := []subscriberRow{}, map[string]int{}
	for _, sub := range replicated {
		rows = append(rows, subscriberRow{Subscriber: sub})
	}
	all := c.Bool("all")
	if all || !s.JSON {
		connected, err := connectedSubscribers(ctx, s, c.Args, all, unnamed)
		switch {
		case err != nil && all:
			return err
		case err != nil:
			s.Warn("warning", fmt.Errorf("NATS and HTTP subscribers are missing: %w", err))
		}
		rows = append(rows, connected...)
	}
	return s.Print(rows, func() {
		s.HintIfEmpty(len(rows), "no subscribers; to see a topic's events, run floe sub TOPIC")
		printByTopic(s, c.Args, rows, unnamed, all)
	})
}

// connectedSubscribers returns the NATS and HTTP subscribers of the topics, or of every topic. Unless all is set, it
// returns only some, and counts the others in unnamed.
func connectedSubscribers(ctx context.Context, s *command.Session, topics []string, all bool, unnamed map[string]int,
) (rows []subscriberRow, err error) {
	counts, err := s.Client.SubscriberCounts(ctx, topics...)
	if err != nil {
		return nil, err
	}
	missing, limit, named := counts.Missing, namedConnections, 0
	if all {
		limit = 0
	}
	for _, t := range counts.Topics {
		count := t.Subscribers - t.Protocols["ice"] - t.Protocols["group"]
		if count == 0 {
			continue
		}
		if named++; !all && named > namedTopics {
			unnamed[t.Name] = count
			continue
		}
		q := client.ClientsQuery{Topic: &t.Name, Protocols: []string{"nats", "http"}, NoRates: !s.JSON}
		list, err := listClients(ctx, s, q, limit)
		if err != nil {
			return nil, err
		}
		for _, c := range list.Clients {
			rows = append(rows, subscriberRow{api.Subscriber{Topic: t.Name, Identity: c.ID}, &c})
		}
		if missing = addMissing(missing, list.Missing); list.Next != "" {
			unnamed[t.Name] = list.Total - len(list.Clients)
		}
	}
	warnMissing(s, missing)
	return rows, nil
}

// printByTopic prints subscribers in the format of icestormadmin, with a heading for every requested topic. Unless all
// is set, whatever icestormadmin would not print goes to stderr.
func printByTopic(s *command.Session, requested []string, rows []subscriberRow, unnamed map[string]int, all bool) {
	by, order := map[string][]subscriberRow{}, requested
	for _, row := range rows {
		by[row.Topic] = append(by[row.Topic], row)
	}
	if len(requested) == 0 {
		order = slices.AppendSeq(slices.Collect(maps.Keys(by)), maps.Keys(unnamed))
		slices.Sort(order)
		order = slices.Compact(order)
	}
	aside := s.Err
	if all {
		aside = s.Out
	}
	for _, topic := range order {
		heading := aside
		if len(requested) > 0 || len(by[topic]) > 0 && by[topic][0].Client == nil {
			heading = s.Out
		}
		console.Fprintf(heading, "%s: subscribers:\n", topic)
		for _, row := range by[topic] {
			switch {
			case row.Client != nil:
				console.Fprintf(aside, "\t%s\n", connectionText(row.Client))
			case row.Group != "":
				s.Linef("\t%s (group)", row.Identity)
			case row.Link:
				s.Linef("\t%s (link)", row.Identity)
			default:
				s.Linef("\t%s", row.Identity)
			}
			printBacklog(s, row.Subscriber)
			printFailure(s, row.Subscriber)
		}
		if n := unnamed[topic]; n > 0 {
			console.Fprintf(aside, "\t%d more over NATS or HTTP; see floe clients --topic %s\n", n, shellescape.Quote(topic))
		}
	}
}

// subscriberName names a subscriber, link or queue group in the lines on stderr.
func subscriberName(sub api.Subscriber) string {
	if sub.Group != "" {
		return "queue group " + quoteIdentity(sub.Group)
	}
	return quoteIdentity(sub.Identity)
}

// printFailure prints to stderr why the queried node retries a delivery, if it does.
func printFailure(s *command.Session, sub api.Subscriber) {
	if f := sub.Figures; f != nil && f.LastError != "" && (f.State == "retrying" || f.State == "removing") {
		console.Fprintf(s.Err, "\t  error of %s at %s: %s\n", subscriberName(sub), f.LastFailure.UTC().Format(time.RFC3339), f.LastError)
	}
}

// connectionText describes a NATS or HTTP subscriber in one line.
func connectionText(c *api.Client) string {
	facts := slices.DeleteFunc([]string{c.Name, c.Address, c.Principal}, func(s string) bool { return s == "" })
	if !c.CountersHidden {
		facts = append(facts, fmt.Sprint("backlog ", c.Backlog))
	}
	return c.ID + " (" + strings.Join(facts, ", ") + ")"
}
