package plan

import (
	"maps"
	"slices"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/topics/subject"
)

// changedPatterns returns the patterns of the policies that are added, replaced or removed.
func (t Transition) changedPatterns() (patterns []string) {
	if slices.Equal(t.Before.Policies, t.After.Policies) {
		return nil
	}
	was := byPattern(t.Before.Policies)
	for _, is := range t.After.Policies {
		if was[is.Pattern] != is {
			patterns = append(patterns, is.Pattern)
		}
		delete(was, is.Pattern)
	}
	return slices.AppendSeq(patterns, maps.Keys(was))
}

func byPattern(policies []fsm.Policy) map[string]fsm.Policy {
	all := make(map[string]fsm.Policy, len(policies))
	for _, p := range policies {
		all[p.Pattern] = p
	}
	return all
}

// Matching returns the topics that match any of the patterns, sorted by name.
func Matching(g *topics.Graph, patterns []string) []*topics.Topic {
	found := map[topics.ID]*topics.Topic{}
	var name []byte
	for _, pattern := range patterns {
		visitCandidates(g, pattern, func(t *topics.Topic) {
			name = subject.Append(name[:0], t.Name)
			if subject.Matches(pattern, name) {
				found[t.ID] = t
			}
		})
	}
	return slices.SortedFunc(maps.Values(found), func(a, b *topics.Topic) int { return strings.Compare(a.Name, b.Name) })
}

// visitCandidates visits the topic that a literal pattern names. For another pattern, it visits those that begin with
// the text before its first wildcard or escape.
func visitCandidates(g *topics.Graph, pattern string, visit func(*topics.Topic)) {
	end := strings.IndexAny(pattern, "*>%")
	if end < 0 || subject.Literal(pattern) {
		name, _ := subject.TopicName([]byte(pattern)) // a wrong name does not match
		if t := g.Topic(name); t != nil {
			visit(t)
		}
		return
	}
	prefix := pattern[:end]
	if t := g.Topic(prefix); t != nil {
		visit(t)
	}
	for t := range g.After(prefix) {
		if !strings.HasPrefix(t.Name, prefix) {
			return
		}
		visit(t)
	}
}
