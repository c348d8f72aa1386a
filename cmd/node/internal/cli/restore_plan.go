package cli

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"floe/fsm"
	"floe/topics"
)

// printReplaced lists on stderr what a restore of next takes away from the state old.
func (s *session) printReplaced(old, next *fsm.View) {
	fprintf(s.err, "now:    %s\nbackup: %s\n", stateText(old), stateText(next))
	var names, links, subscribers []string
	for t := range old.Graph.All() {
		kept := cmp.Or(next.Graph.Topic(t.Name), &topics.Topic{})
		if kept.ID == 0 {
			names = append(names, t.Name)
		}
		targets := map[string]bool{}
		for _, l := range kept.Links {
			targets[topics.TopicName(next.Graph.TargetIdentity(l))] = true
		}
		for _, l := range t.Links {
			if target := topics.TopicName(old.Graph.TargetIdentity(l)); !targets[target] {
				links = append(links, t.Name+" to "+target)
			}
		}
		proxies := map[topics.Identity][]byte{}
		for _, sub := range kept.Subscriptions {
			proxies[sub.Identity] = sub.Proxy
		}
		for _, sub := range t.Subscriptions {
			if !bytes.Equal(proxies[sub.Identity], sub.Proxy) {
				subscribers = append(subscribers, sub.Identity.Name+" of "+t.Name)
			}
		}
	}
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
