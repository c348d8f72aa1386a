package server

import (
	"slices"

	"floe/cluster/finding"
	"floe/transport/http/api"
)

// findingValues converts findings for the HTTP API.
func findingValues(found finding.List) (all []api.Finding) {
	for _, f := range found {
		all = append(all, api.Finding{Code: string(f.Code), Warning: f.Code.IsWarning(), Topic: f.Topic, Text: f.Text})
	}
	return all
}

// uncodedProblems returns a problem without a code for each text.
func uncodedProblems(texts ...string) []api.Finding { return findingValues(finding.Of("", texts...)) }

// reportedFindings returns a node's problems and warnings. A node of an older release reports only their texts.
func reportedFindings(r api.NodeReport) (problems, warnings []api.Finding) {
	all := r.Findings
	if len(all) == 0 {
		all = uncodedProblems(r.Problems...)
		for _, text := range r.Warnings {
			all = append(all, api.Finding{Warning: true, Text: text})
		}
	}
	for _, f := range all {
		if f.Warning {
			warnings = append(warnings, f)
		} else {
			problems = append(problems, f)
		}
	}
	return problems, warnings
}

// addProblemsOf appends the problems of another node that are not listed yet, and names the node in each.
func addProblemsOf(listed []api.Finding, r api.NodeReport) []api.Finding {
	problems, _ := reportedFindings(r)
	for _, p := range problems {
		if slices.ContainsFunc(listed, func(f api.Finding) bool { return f.Text == p.Text }) {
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
func findingTexts(found []api.Finding) []string {
	texts := []string{}
	for _, f := range found {
		texts = append(texts, f.Text)
	}
	return texts
}
