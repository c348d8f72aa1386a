package monitor

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"floe/cluster/finding"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/topics/brief"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

// namesInCell limits the queue groups, and the links, that a row of floe topics --wide names.
const namesInCell = 3

// namesInQuery limits the bytes of topic names in a URL, which proxies limit.
const namesInQuery = 2000

// topicRow is an item of floe topics --wide --json.
type topicRow struct {
	api.Topic
	// Subscribers counts the subscribers of all nodes by protocol, without the durable queue groups.
	Subscribers map[string]int `json:"subscribers"`
	Groups      []string       `json:"groups"`
	Links       []api.Link     `json:"links"`
	// Backlog counts the queued events of all nodes, once for each receiver.
	Backlog uint64 `json:"backlog"`
}

// topicRows holds the rows by topic name. The number of requests that fill it does not depend on its size, and each
// response has only what the caller's grant lets it see.
type topicRows map[string]*topicRow

// DescribeTopics runs floe topics --wide for the named topics, or for all.
func DescribeTopics(ctx context.Context, s *command.Session, names []string) error {
	topics, err := selectTopics(ctx, s, names)
	if err != nil {
		return err
	}
	rows, byName := []*topicRow{}, topicRows{}
	for _, t := range topics {
		row := &topicRow{Topic: t, Subscribers: map[string]int{}, Groups: []string{}, Links: []api.Link{}}
		rows = append(rows, row)
		byName[t.Name] = row
	}
	withGroups, err := byName.addSubscribers(ctx, s, names)
	if err != nil {
		return err
	}
	if err := byName.addGroups(ctx, s, withGroups); err != nil {
		return err
	}
	if err := byName.addLinks(ctx, s); err != nil {
		return err
	}
	if err := byName.addBacklogs(ctx, s); err != nil {
		return err
	}
	return s.Print(rows, func() {
		if !s.HintIfEmpty(len(rows), "no topics yet; floe create A creates one") {
			printTopicRows(s, rows)
			byName.warnOfFailed(ctx, s)
		}
	})
}

// warnOfFailed names the topics with failed events. It reads the status, because listing them needs a higher role.
func (rows topicRows) warnOfFailed(ctx context.Context, s *command.Session) {
	st, err := s.Client.Status(ctx)
	if err != nil {
		s.Warn("warning", fmt.Errorf("cannot check for failed events: %w", err))
		return
	}
	var names []string
	for _, f := range st.Findings {
		if f.Code == string(finding.EventsFailed) && rows[f.Topic] != nil {
			names = append(names, script.QuoteTopic(f.Topic))
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		s.Warn("warning", fmt.Errorf("failed events are set aside for %s; see floe failed list", namesCell(slices.Compact(names))))
	}
}

// selectTopics returns the named topics, or all, sorted by name.
func selectTopics(ctx context.Context, s *command.Session, names []string) (topics []api.Topic, err error) {
	if len(names) == 0 {
		return s.Client.Topics(ctx)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		t, err := s.Client.Topic(ctx, name)
		if err != nil {
			return nil, err
		}
		topics = append(topics, t)
	}
	return topics, nil
}

// addSubscribers also returns the topics that have durable queue groups.
func (rows topicRows) addSubscribers(ctx context.Context, s *command.Session, names []string) (withGroups []string, err error) {
	counts, err := s.Client.SubscriberCounts(ctx, names...)
	if err != nil {
		return nil, err
	}
	warnMissing(s, counts.Missing)
	for _, t := range counts.Topics {
		if row := rows[t.Name]; row != nil {
			maps.Copy(row.Subscribers, t.Protocols)
			delete(row.Subscribers, "group")
		}
		if t.Protocols["group"] > 0 {
			withGroups = append(withGroups, t.Name)
		}
	}
	return withGroups, nil
}

func (rows topicRows) addGroups(ctx context.Context, s *command.Session, names []string) error {
	if len(names) == 0 {
		return nil
	}
	if len(strings.Join(names, "&topic=")) > namesInQuery {
		names = nil // selects all topics
	}
	subscribers, err := s.Client.Subscribers(ctx, names...)
	if err != nil {
		return err
	}
	slices.SortStableFunc(subscribers, func(a, b api.Subscriber) int { return cmp.Compare(a.Group, b.Group) })
	for _, sub := range subscribers {
		if row := rows[sub.Topic]; row != nil && sub.Group != "" {
			row.Groups = append(row.Groups, sub.Group)
		}
	}
	return nil
}

func (rows topicRows) addLinks(ctx context.Context, s *command.Session) error {
	links, err := s.Client.Links(ctx)
	if err != nil {
		return err
	}
	for _, l := range links {
		if row := rows[l.From]; row != nil {
			l.Figures = nil // they are those of one node
			row.Links = append(row.Links, l)
		}
	}
	return nil
}

func (rows topicRows) addBacklogs(ctx context.Context, s *command.Session) error {
	top, err := s.Client.Top(ctx)
	if err != nil {
		return err
	}
	if len(top.Missing) > 0 {
		s.Warn("warning", fmt.Errorf("the backlogs of these nodes are missing: %s", strings.Join(top.Missing, ", ")))
	}
	waiting := 0
	for _, t := range top.Topics {
		if t.Queued > 0 {
			waiting++
		}
		if row := rows[t.Name]; row != nil {
			row.Backlog = t.Queued
		}
	}
	if waiting >= api.TopLimit {
		s.Warn("warning", fmt.Errorf("%d or more topics have a backlog, so some backlogs may be missing", api.TopLimit))
	}
	return nil
}

func printTopicRows(s *command.Session, rows []*topicRow) {
	out := bufio.NewWriter(s.Out) // a tabwriter writes each cell by itself
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "TOPIC\tSUBSCRIBERS\tGROUPS\tLINKS\tBACKLOG\tPOLICY")
	for _, row := range rows {
		var subscribers, links []string
		for _, protocol := range slices.Sorted(maps.Keys(row.Subscribers)) {
			subscribers = append(subscribers, fmt.Sprint(row.Subscribers[protocol], " ", protocol))
		}
		for _, l := range row.Links {
			links = append(links, l.To)
		}
		console.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%s\n", script.QuoteTopic(row.Name), cmp.Or(strings.Join(subscribers, ", "), "-"),
			namesCell(row.Groups), namesCell(links), row.Backlog, cmp.Or(http.PolicyFromAPI(row.Policy).String(), "-"))
	}
	_ = w.Flush()
	_ = out.Flush()
}

// namesCell lists the first few names, and counts the others.
func namesCell(names []string) string {
	return cmp.Or(brief.List(names, namesInCell), "-")
}
