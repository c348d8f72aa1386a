package slice

import (
	"strings"

	"floe/topics/subject"
)

// Selection holds the definitions that apply to each topic. It is immutable.
type Selection struct {
	chosen   map[string]*Definitions // by topic name or pattern
	patterns []string                // the keys of chosen that are valid patterns, in the given order
	others   *Definitions
	all      *Definitions
}

// Select chooses interfaces as [Definitions.Only] does. A choice is TOPIC=NAME, PATTERN=NAME, or NAME for all other
// topics. Choices for the same topics add up.
func (s *Definitions) Select(choices []string) (_ *Selection, err error) {
	selection := &Selection{chosen: map[string]*Definitions{}, others: s, all: s}
	names := map[string][]string{}
	var general, keys []string
	for _, choice := range choices {
		i := strings.LastIndexByte(choice, '=') // a topic's name may contain one too
		if i < 0 {
			general = append(general, choice)
			continue
		}
		key := choice[:i]
		if names[key] == nil {
			keys = append(keys, key)
		}
		names[key] = append(names[key], choice[i+1:])
	}

	for _, key := range keys {
		selection.chosen[key], err = s.Only(names[key])
		if err != nil {
			return nil, err
		}
		if subject.ValidPattern(key) {
			selection.patterns = append(selection.patterns, key)
		}
	}
	if len(general) > 0 {
		selection.others, err = s.Only(general)
	}
	return selection, err
}

// For returns the definitions for an event on a topic, or on a subject if that is not empty. A choice by name comes
// first, and then the first pattern that matches.
func (s *Selection) For(topic, onSubject string) *Definitions {
	name := []byte(onSubject)
	if onSubject == "" {
		name = subject.Append(nil, topic)
	} else if named, ok := subject.TopicName(name); ok {
		topic = named
	} else {
		topic = onSubject
	}
	if chosen := s.chosen[topic]; chosen != nil {
		return chosen
	}
	for _, pattern := range s.patterns {
		if subject.Matches(pattern, name) {
			return s.chosen[pattern]
		}
	}
	return s.others
}
