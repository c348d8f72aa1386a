package apply

import (
	"maps"
	"slices"

	"floe/routing"
	"floe/topics"
	"floe/transport/http/api"
)

// Summary describes valid files. ScriptSummary in package http documents the fields.
type Summary struct {
	Topics, Links int
	Required      []string
	Warnings      []string
}

// Check validates files as far as that is possible without a cluster. For wireError, see [Engine].
func Check(req api.ApplyFiles, wireError func(error) *api.Error) (Summary, error) {
	if err := checkApply(req); err != nil {
		return Summary{}, err
	}
	desired, err := parseFiles(req.Files, wireError, nil)
	if err != nil {
		return Summary{}, err
	}
	if err := desired.checkExceptions(slices.Sorted(maps.Keys(desired.grants))); err != nil {
		return Summary{}, err
	}
	_, warnings, err := desired.parseRoutes(routing.Options{})
	if err != nil {
		return Summary{}, err
	}
	summary := Summary{Topics: len(desired.topics), Links: len(desired.links), Warnings: append(desired.warnings, warnings...)}
	for _, f := range desired.empty {
		summary.Warnings = append(summary.Warnings, f.name+" is empty or has only comments")
	}
	required, fanout := map[string]bool{}, map[string]int{}
	for _, l := range desired.links {
		if fanout[l.req.From]++; fanout[l.req.From] > topics.MaxFanout {
			return Summary{}, errTooManyLinks(l.req.From)
		}
		needed := localTopics(l.req)
		for _, name := range needed {
			if err := topics.CheckName(name); err != nil {
				return Summary{}, l.error(err)
			}
		}
		if l.req.Cluster != "" && l.req.At == "" {
			needed = append(needed, l.req.Cluster+"/"+l.req.To)
		}
		for _, name := range needed {
			if !desired.named[name] && !required[name] {
				required[name] = true
				summary.Required = append(summary.Required, name)
			}
		}
	}
	for _, g := range desired.groups {
		if !desired.named[g.Topic] && !required[g.Topic] {
			required[g.Topic] = true
			summary.Required = append(summary.Required, g.Topic)
		}
	}
	return summary, nil
}
