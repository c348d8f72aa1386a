package main

import (
	"fmt"
	"net/http"

	"floe/topics"
	"floe/transport/http/api"
)

func buildLinkedPairs(g *growthNode) {
	g.apply("create spare\n"+numberedLines("create t.%[1]d.a t.%[1]d.b\nlink t.%[1]d.a t.%[1]d.b", g.size/2-1), false)
}

// planShape measures the plans of small changes among many links and policies.
func planShape() *growthShape {
	build := func(g *growthNode) {
		buildLinkedPairs(g)
		g.subscribe("s", 1, func(int) string { return "t.0.a" })
		g.apply("policy set t.> --durable\n"+numberedLines("policy set t.%d.a --durable", 200), false)
	}
	policy := func(pattern string) growthStep {
		return calling("POST /v1/policies/plan", api.Policy{Pattern: pattern, MaxAgeSeconds: 2})
	}
	return &growthShape{name: "plans", limit: topics.MaxTopics, build: build, ops: []growthOp{
		oneItem("policy set, no topic", policy("other")),
		oneItem("policy set, one topic", policy("t.0.a")),
		oneItem("policy set, trailing wildcard", policy("t.0.>")),
		// A plan visits the topics that begin with the text before the first wildcard, which here is all of them.
		allItems("policy set, leading wildcard", nil, policy("*.0.a"), nil),
		oneItem("all of floe policy set", func(g *growthNode) {
			g.floe("", "policy", "set", "t.1.b", "--max-age", fmt.Sprint(g.turn, "s"))
		}),
		oneItem("policy remove", calling("DELETE /v1/policies/plan?pattern=t.0.a", nil)),
		oneItem("destroy", calling("DELETE /v1/topics/plan?name=t.0.a", nil)),
		oneItem("unlink", calling("DELETE /v1/links/plan?from=t.0.a&to=t.0.b", nil)),
		oneItem("unsubscribe", calling("DELETE /v1/subscribers/plan?topic=t.0.a&identity=s0", nil)),
		oneItem("apply a link", calling("POST /v1/apply", api.Apply{Script: "link t.0.a spare", Check: true})),
		oneItem("apply a policy", calling("POST /v1/apply", api.Apply{Script: "policy set t.0.a --max-age 2s", Check: true})),
	}}
}

// undoShape measures a large apply and its undo.
func undoShape() *growthShape {
	prune := func(g *growthNode) {
		const script = "create spare\npolicy set spare --durable" // a setting needs an undo file at any size
		g.asksUndo = true
		g.saved = g.expect(http.StatusPreconditionRequired, "POST /v1/apply", api.Apply{Script: script, Prune: true})
		g.asksUndo = false
		g.apply(script, true)
	}
	undo := func(g *growthNode) {
		g.call("POST /v1/apply/files", api.ApplyFiles{Files: []api.File{{Name: "undo", Text: string(g.saved)}}})
	}
	return &growthShape{name: "undo", limit: topics.MaxTopics, build: buildLinkedPairs, ops: []growthOp{
		allItems("prune all, with an undo file", nil, prune, undo),
		allItems("apply the undo file", prune, undo, nil),
	}}
}
