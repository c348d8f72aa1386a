package server

import (
	"slices"
	"strings"
)

// Nodes report their problems as text, also those of older releases. These phrases precede lists of RMR applications.
const (
	receiversPhrase = "RMR receivers are unreachable from the leader:"
	appsPhrase      = "(see floe routes apps): "
)

// withoutRepeatedApps removes the applications that the leader reports as unreachable from the route managers' problems.
// The leader's problem has the cause and the remedies.
func withoutRepeatedApps(problems []string) []string {
	i := slices.IndexFunc(problems, func(p string) bool { return strings.Contains(p, receiversPhrase) })
	if i < 0 {
		return problems
	}
	namedByLeader := func(app string) bool { return strings.Contains(problems[i], " "+app+" (") }
	var kept []string
	for _, problem := range problems {
		text, list, found := strings.Cut(problem, appsPhrase)
		if !found {
			kept = append(kept, problem)
			continue
		}
		apps := slices.DeleteFunc(strings.Split(list, ", "), namedByLeader)
		if len(apps) > 0 {
			kept = append(kept, text+appsPhrase+strings.Join(apps, ", "))
		}
	}
	return kept
}
