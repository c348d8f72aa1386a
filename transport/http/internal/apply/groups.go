package apply

import (
	"errors"
	"fmt"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
	"floe/transport/http/script"
)

// desiredGroups holds the durable queue groups of scripts.
type desiredGroups struct {
	groups []desiredGroup
	// namedGroups is nil if no command is about groups, so that none is pruned.
	namedGroups map[fsm.AddGroup]bool
}

type desiredGroup struct {
	fsm.AddGroup
	place
}

func (d *desiredGroups) addGroup(at place, args []string) error {
	if d.namedGroups == nil {
		d.namedGroups = map[fsm.AddGroup]bool{}
	}
	if slices.Equal(args, []string{"none"}) {
		return nil
	}
	if len(args) != 3 || args[0] != "add" {
		return errors.New("expected group add TOPIC NAME, or group none" + commentHint(args...))
	}
	instance, topic, err := script.TopicWord(args[1])
	if err != nil {
		return err
	}
	if instance != "" {
		return fmt.Errorf("a group's topic must be in this cluster, not %q", args[1])
	}
	if err := topics.CheckName(topic); err != nil {
		return err
	}
	if err := fsm.CheckGroupName(args[2]); err != nil {
		return err
	}
	if op := (fsm.AddGroup{Topic: topic, Name: args[2]}); !d.namedGroups[op] {
		d.namedGroups[op] = true
		d.groups = append(d.groups, desiredGroup{op, at})
	}
	return nil
}

// addGroups plans the missing groups, after all topics. Like a link, a group keeps its topic from being pruned.
func (g *graphPlan) addGroups() error {
	for _, want := range g.desired.groups {
		if err := g.permissions.Check(access.See, want.Topic); err != nil {
			return err
		}
		if !g.named[want.Topic] && g.view.Graph.ID(want.Topic) == 0 {
			return want.error(&topics.Error{Kind: topics.ErrNoTopic, Name: want.Topic})
		}
		g.named[want.Topic] = true
		if !g.view.Graph.HasGroup(want.Topic, want.Name) {
			g.step(plan.GroupChange("subscribe", want.Topic, want.Name), want.AddGroup)
		}
	}
	return nil
}

// dropGroups plans the removal of the groups that are pruned, or whose topics are.
func (g *graphPlan) dropGroups() {
	var names []string
	for t := range g.view.Graph.WithReceivers() {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	for _, topic := range names {
		for _, name := range g.view.Graph.Topic(topic).Groups() {
			unnamed := g.desired.namedGroups != nil && !g.desired.namedGroups[fsm.AddGroup{Topic: topic, Name: name}]
			if g.destroyed[topic] || unnamed && g.permissions.Allows(access.Manage, topic) && g.prunes(kindGroups, topic) {
				g.step(plan.GroupChange("unsubscribe", topic, name), fsm.DropGroup{Topic: topic, Name: name})
			}
		}
	}
}

// exportGroups returns no file for a cluster without groups, whose export older releases can then read.
func exportGroups(v *fsm.View) []api.File {
	var text []byte
	for t := range v.Graph.All() {
		for _, name := range slices.Sorted(slices.Values(t.Groups())) {
			text = fmt.Appendf(text, "group add %s %s\n", script.QuoteTopic(t.Name), quoteWord(name))
		}
	}
	if text == nil {
		return nil
	}
	return []api.File{api.NewFile("groups.txt", string(text))}
}
