package http

import (
	"floe/routing"
	"floe/topics"
	"floe/transport/http/api"
)

// ScriptSummary describes a valid graph script.
type ScriptSummary struct {
	// Topics and Links count the distinct topics and links that the script creates.
	Topics, Links int
	// Required lists the topics that the script links but does not create, and that must therefore exist. A topic of
	// another cluster is written CLUSTER/NAME.
	Required []string
	// Warnings name likely mistakes.
	Warnings []string
}

// CheckScript validates a graph script as far as that is possible without a cluster. It returns the errors that
// POST /v1/apply would.
func CheckScript(text string) (ScriptSummary, error) {
	return CheckFiles(api.ApplyFiles{Files: []api.File{{Name: "the script", Text: text}}})
}

// CheckFiles is like [CheckScript] for POST /v1/apply/files.
func CheckFiles(req api.ApplyFiles) (ScriptSummary, error) {
	if err := checkApply(req); err != nil {
		return ScriptSummary{}, err
	}
	desired, err := parseFiles(req.Files, nil)
	if err != nil {
		return ScriptSummary{}, err
	}
	_, warnings, err := desired.parseRoutes(routing.Options{})
	if err != nil {
		return ScriptSummary{}, err
	}
	summary := ScriptSummary{Topics: len(desired.topics), Links: len(desired.links), Warnings: append(desired.warnings, warnings...)}
	for _, f := range desired.empty {
		summary.Warnings = append(summary.Warnings, f.name+" is empty or has only comments")
	}
	required, fanout := map[string]bool{}, map[string]int{}
	for _, l := range desired.links {
		if fanout[l.req.From]++; fanout[l.req.From] > topics.MaxFanout {
			return ScriptSummary{}, errTooManyLinks(l.req.From)
		}
		needed := localTopics(l.req)
		for _, name := range needed {
			if err := topics.CheckName(name); err != nil {
				return ScriptSummary{}, l.error(err)
			}
		}
		if l.req.Cluster != "" {
			needed = append(needed, l.req.Cluster+"/"+l.req.To)
		}
		for _, name := range needed {
			if !desired.named[name] && !required[name] {
				required[name] = true
				summary.Required = append(summary.Required, name)
			}
		}
	}
	return summary, nil
}
