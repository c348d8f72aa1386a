package http

import "floe/topics"

// ScriptSummary describes a valid graph script.
type ScriptSummary struct {
	// Topics and Links count the distinct topics and links that the script creates.
	Topics, Links int
	// Required lists the topics that the script links but does not create, and that must therefore exist. A topic of
	// another cluster is written CLUSTER/NAME.
	Required []string
}

// CheckScript validates a graph script as far as that is possible without a cluster. It returns the errors that
// POST /v1/apply would.
func CheckScript(text string) (ScriptSummary, error) {
	desired, err := parseGraph(text)
	if err != nil {
		return ScriptSummary{}, err
	}
	summary := ScriptSummary{Topics: len(desired.topics), Links: len(desired.links)}
	required, fanout := map[string]bool{}, map[string]int{}
	for _, l := range desired.links {
		if fanout[l.req.From]++; fanout[l.req.From] > topics.MaxFanout {
			return ScriptSummary{}, errTooManyLinks(l.req.From)
		}
		needed := localTopics(l.req)
		for _, name := range needed {
			if err := topics.CheckName(name); err != nil {
				return ScriptSummary{}, lineError(l.line, err.Error())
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
