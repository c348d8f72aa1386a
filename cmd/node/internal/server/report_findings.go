package server

import (
	"slices"

	"floe/cluster/finding"
	"floe/transport/http/api"
)

// findingValues converts findings for the HTTP API.
func findingValues(found finding.List) (all []api.StatusFinding) {
	for _, f := range found {
		all = append(all, api.StatusFinding{Code: string(f.Code), Warning: f.Code.IsWarning(), Topic: f.Topic, Text: f.Text})
	}
	return all
}

// nodeProblems returns a problem with the code [finding.Node] for each text.
func nodeProblems(texts ...string) []api.StatusFinding {
	return findingValues(finding.Of(finding.Node, texts...))
}

// reportedFindings returns a node's problems and warnings.
func reportedFindings(r api.NodeReport) (problems, warnings []api.StatusFinding) {
	for _, f := range r.Findings {
		if f.Warning {
			warnings = append(warnings, f)
		} else {
			problems = append(problems, f)
		}
	}
	return problems, warnings
}

// addProblemsOf appends the problems of another node that are not listed yet, and names the node in each.
func addProblemsOf(listed []api.StatusFinding, r api.NodeReport) []api.StatusFinding {
	problems, _ := reportedFindings(r)
	for _, p := range problems {
		if slices.ContainsFunc(listed, func(f api.StatusFinding) bool { return f.Text == p.Text }) {
			continue
		}
		namesNode := p.Code == string(finding.EventsFailed) && p.Topic != "" // beside the path of its file
		if !namesNode {
			p.Text = "node " + r.ID + ": " + p.Text
		}
		listed = append(listed, p)
	}
	return listed
}

// findingTexts never returns nil, because an empty list must not become null in JSON.
func findingTexts(found []api.StatusFinding) []string {
	texts := []string{}
	for _, f := range found {
		texts = append(texts, f.Text)
	}
	return texts
}
