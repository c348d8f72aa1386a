package apply

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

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
	namedGroups map[fsm.AddGroup]desiredGroup
}

type desiredGroup struct {
	fsm.SetGroup
	place
}

func (d *desiredGroups) addGroup(at place, args []string) error {
	if d.namedGroups == nil {
		d.namedGroups = map[fsm.AddGroup]desiredGroup{}
	}
	if slices.Equal(args, []string{"none"}) {
		return nil
	}
	if len(args) < 3 || args[0] != "add" {
		return errors.New("expected group add TOPIC NAME [--prefetch N], or group none" + commentHint(args...))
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
	op := fsm.SetGroup{Topic: topic, Name: args[2]}
	var prefetch string // pflag's integers would read 010 as octal
	err = parseFlags(args[3:], func(f *pflag.FlagSet) { f.StringVar(&prefetch, "prefetch", "0", "") })
	if err != nil {
		return err
	}
	op.Prefetch, err = parsePrefetch(prefetch)
	if err != nil {
		return fmt.Errorf("--prefetch takes a decimal number such as 10, not %.100q", prefetch)
	}
	if err := op.Check(); err != nil {
		return err
	}
	return d.declareGroup(desiredGroup{op, at})
}

// parsePrefetch reads digits as a decimal number. It also accepts Go's other integer literals, such as 0x10.
func parsePrefetch(text string) (int, error) {
	decimal, err := strconv.Atoi(text)
	if err == nil {
		return decimal, nil
	}
	literal, err := strconv.ParseInt(text, 0, strconv.IntSize)
	return int(literal), err
}

// declareGroup adds a group, unless that would repeat or contradict an earlier command.
func (d *desiredGroups) declareGroup(g desiredGroup) error {
	key := fsm.AddGroup{Topic: g.Topic, Name: g.Name}
	old, twice := d.namedGroups[key]
	if twice && old.Prefetch != g.Prefetch {
		return fmt.Errorf("group %q has another prefetch on %s", g.Name, old.place)
	}
	if !twice {
		d.namedGroups[key] = g
		d.groups = append(d.groups, g)
	}
	return nil
}

// ExplainGroupPattern returns err, the result of declaring a group. If the topic is missing and its name is a pattern, the
// error says that a group takes none.
func ExplainGroupPattern(err error, topic string) error {
	isWildcard := func(part string) bool { return part == "*" || part == ">" }
	if !errors.Is(err, topics.ErrNoTopic) || !slices.ContainsFunc(strings.Split(topic, "."), isWildcard) {
		return err
	}
	return &topics.Error{Kind: topics.ErrNoTopic, Name: topic, Detail: "a group takes no pattern; add it to each topic by name"}
}

// addGroups plans the missing groups and the prefetches that differ, after all topics. Like a link, a group keeps its topic
// from being pruned.
func (g *graphPlan) addGroups() error {
	for _, want := range g.desired.groups {
		if err := g.permissions.Check(access.See, want.Topic); err != nil {
			return err
		}
		if !g.named[want.Topic] && g.view.Graph.ID(want.Topic) == 0 {
			return want.error(ExplainGroupPattern(&topics.Error{Kind: topics.ErrNoTopic, Name: want.Topic}, want.Topic))
		}
		g.named[want.Topic] = true
		if !g.view.Graph.HasGroup(want.Topic, want.Name) || g.view.Graph.Prefetch(want.Topic, want.Name) != want.Prefetch {
			g.step(plan.GroupSet(g.view, want.SetGroup), want.For(g.view))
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
			_, named := g.desired.namedGroups[fsm.AddGroup{Topic: topic, Name: name}]
			unnamed := g.desired.namedGroups != nil && !named
			if g.destroyed[topic] || unnamed && g.permissions.Allows(access.Manage, topic) && g.prunes(kindGroups, topic) {
				g.step(plan.GroupRemoved(topic, name), fsm.DropGroup{Topic: topic, Name: name})
			}
		}
	}
}

func exportGroups(v *fsm.View) []api.File {
	var text []byte
	for t := range v.Graph.All() {
		groups := slices.DeleteFunc(slices.Clone(t.Subscriptions), func(s topics.Subscription) bool { return s.Group == "" })
		slices.SortFunc(groups, func(a, b topics.Subscription) int { return strings.Compare(a.Group, b.Group) })
		for _, g := range groups {
			text = fmt.Appendf(text, "group add %s %s", script.QuoteTopic(t.Name), quoteWord(g.Group))
			if g.Prefetch != 0 {
				text = fmt.Appendf(text, " --prefetch %d", g.Prefetch)
			}
			text = append(text, '\n')
		}
	}
	return []api.File{api.NewFile("groups.txt", cmp.Or(string(text), "group none\n"))}
}
