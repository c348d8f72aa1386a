package config

import (
	"regexp"
	"strings"
	"sync"
)

type matcher struct {
	*regexp.Regexp
	row *row
}

var matchers = sync.OnceValue(func() []matcher {
	syntax := strings.NewReplacer(
		"ADAPTER", `(?:\x00\.(?:TopicManager|Publish|Node)|Ice\.Admin|IceBox\.ServiceManager)`, "SERVICE", `\x00`,
		".", `\.`, "*", ".*", "{", "(?:", "}", ")", ",", "|", " ", "|")
	var all []matcher
	for _, section := range table {
		for i, r := range section.rows {
			all = append(all, matcher{regexp.MustCompile("^(?:" + syntax.Replace(r.patterns) + ")$"), &section.rows[i]})
		}
	}
	return all
})

// lookUpRow returns the table row of a property, or nil. prefix is the prefix of the service's own properties.
func lookUpRow(name, prefix string) *row {
	if r := serviceRow(name, prefix); r != nil {
		return r
	}
	return matchRow(name)
}

// serviceRow is lookUpRow for the service's own properties only.
func serviceRow(name, prefix string) *row {
	if rest, own := strings.CutPrefix(name, prefix); own {
		return matchRow("\x00." + rest)
	}
	return nil
}

func matchRow(name string) *row {
	for _, m := range matchers() {
		if m.MatchString(name) {
			return m.row
		}
	}
	return nil
}
