package cli

import (
	"cmp"
	"fmt"
	"strings"

	"floe/fsm"
	"floe/topics"
)

// printReplaced lists on stderr what a restore of next takes away from the state old.
func (s *session) printReplaced(old, next *fsm.View) {
	fprintf(s.err, "now:    %s\nbackup: %s\n", stateText(old), stateText(next))
	names, links, subscribers := removedBy(old.Graph, next.Graph)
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
}

// removedBy names what does not keep its number, and so its backlog, when next succeeds old.
func removedBy(old, next *topics.Graph) (names, links, subscribers []string) {
	if numbered, err := next.Succeeding(old); err == nil { // otherwise the restore fails with that error
		next = numbered
	}
	for t := range old.All() {
		successor := cmp.Or(next.Topic(t.Name), &topics.Topic{})
		if successor.ID == 0 {
			names = append(names, t.Name)
		}
		kept := map[uint64]bool{}
		for _, l := range successor.Links {
			kept[l.Serial] = true
		}
		for _, sub := range successor.Subscriptions {
			kept[sub.Serial] = true
		}
		for _, l := range t.Links {
			target := topics.TopicName(old.TargetIdentity(l))
			if l.Remote != nil && l.Remote.Cluster != "" {
				target = l.Remote.Identity.Category + "/" + target
			}
			if !kept[l.Serial] {
				links = append(links, t.Name+" to "+target)
			}
		}
		for _, sub := range t.Subscriptions {
			if !kept[sub.Serial] {
				subscribers = append(subscribers, sub.Identity.Name+" of "+t.Name)
			}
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
