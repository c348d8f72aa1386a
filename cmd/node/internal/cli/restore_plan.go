package cli

import (
	"fmt"
	"strings"

	"floe/fsm"
	"floe/transport/http"
	"floe/transport/http/api"
)

// printReplaced lists on stderr what a restore of next takes away from the state old.
func (s *session) printReplaced(old, next *fsm.View, withAccess bool) error {
	plan, err := http.PlanRestore(old, next, withAccess)
	if err != nil {
		return err
	}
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
	if old.Routes.State().Digest() != next.Routes.State().Digest() {
		fprintf(s.err, "changes the routes or MEIDs\n")
	}
	s.printWarnings(plan.Warnings)
	return nil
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
