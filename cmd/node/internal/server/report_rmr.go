package server

import (
	"slices"
	"strings"

	"floe/transport/http/api"
)

// Nodes report their problems as text. These phrases precede lists of RMR applications.
const (
	receiversPhrase = "RMR receivers are unreachable from the leader:"
	appsPhrase      = "(see floe routes apps): "
)

// withoutRepeatedApps removes the applications that the leader reports as unreachable from the route managers' problems.
// The leader's problem has the cause and the remedies.
func withoutRepeatedApps(problems []api.StatusFinding) []api.StatusFinding {
	i := slices.IndexFunc(problems, func(p api.StatusFinding) bool { return strings.Contains(p.Text, receiversPhrase) })
	if i < 0 {
		return problems
	}
	namedByLeader := func(app string) bool { return strings.Contains(problems[i].Text, " "+app+" (") }
	var kept []api.StatusFinding
	for _, problem := range problems {
		text, list, found := strings.Cut(problem.Text, appsPhrase)
		if !found {
			kept = append(kept, problem)
			continue
		}
		apps := slices.DeleteFunc(strings.Split(list, ", "), namedByLeader)
		if len(apps) > 0 {
			problem.Text = text + appsPhrase + strings.Join(apps, ", ")
			kept = append(kept, problem)
		}
	}
	return kept
}
