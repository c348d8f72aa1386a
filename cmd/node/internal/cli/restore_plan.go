package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// restoreWithAccess restores into a cluster that has had no changes, and reports who gains access. A terminal is asked first.
func restoreWithAccess(ctx context.Context, s *session, c *call, file backupFile) (restored api.Restored, err error) {
	restore := func(to *client.Client) (err error) {
		restored, err = to.RestoreWithAccess(ctx, file.open, int64(len(file.data)))
		return err
	}
	plan, err := s.client.Plan(restore)
	if s.asks(c) && err != nil && !errors.Is(err, errors.ErrUnsupported) { // a script gets the verdict of the restore itself
		return restored, err
	}
	if s.asks(c) && plan.NeedsConsent() {
		if err := s.askAfter(func(s *session) { s.printWarnings(plan.Warnings) }); err != nil {
			return restored, err
		}
		plan.Warnings = nil
	}
	if err := restore(s.client); err != nil {
		return restored, err
	}
	s.meter.stop()
	s.printWarnings(plan.Warnings)
	return restored, nil
}

// printOfflinePlan lists on stderr what a restore of next does to a directory with the state old, which may be nil.
func (s *session) printOfflinePlan(old, next *fsm.View, withAccess bool) error {
	plan, err := http.PlanRestore(cmp.Or(old, &fsm.View{Graph: topics.New(next.Graph.Instance())}), next, withAccess)
	if err != nil {
		return err
	}
	if old == nil {
		s.printWarnings(plan.Warnings)
	} else {
		s.printReplaced(old, next, plan)
	}
	return nil
}

// printReplaced lists on stderr what a restore of next takes away from the state old.
func (s *session) printReplaced(old, next *fsm.View, plan api.Plan) {
	fprintf(s.err, "now:    %s\nbackup: %s\n", stateText(old), stateText(next))
	names, links, subscribers := removedBy(plan)
	list := func(what string, items []string) {
		if len(items) > 0 {
			fprintf(s.err, "removes %s: %s\n", what, shortList(items))
		}
	}
	list("topics", names)
	list("links, with their backlogs", links)
	list("subscribers, with their backlogs", subscribers)
	var backlogs []string
	for _, l := range plan.Losses {
		if l.Discarded != nil {
			backlogs = append(backlogs, strings.TrimPrefix(l.Discarded.String(), "discarded "))
		}
	}
	list("backlogs", backlogs)
	if old.Routes.State().Digest() != next.Routes.State().Digest() {
		fprintf(s.err, "changes the routes or MEIDs\n")
	}
	s.printWarnings(plan.Warnings)
}

// removedBy names the topics, links and subscribers that a plan removes.
func removedBy(plan api.Plan) (names, links, subscribers []string) {
	for _, c := range plan.Changes {
		switch c.Op {
		case "destroy":
			names = append(names, c.From)
		case "unlink":
			links = append(links, c.From+" to "+c.To)
		}
	}
	for _, l := range plan.Losses {
		for _, to := range l.Links {
			links = append(links, l.Topic+" to "+to)
		}
		for _, identity := range l.Subscribers {
			subscribers = append(subscribers, identity+" of "+l.Topic)
		}
	}
	return names, links, subscribers
}

func stateText(v *fsm.View) string {
	links, subscribers := v.Graph.Totals()
	return contentText(v.Graph.Len(), links, subscribers, v.Routes.Loaded.Table.Len(), v.Routes.Loaded.MEIDs.Len())
}

// shortList joins the first items, and counts the rest.
func shortList(items []string) string {
	const shown = 20
	if len(items) <= shown {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:shown], ", "), len(items)-shown)
}
