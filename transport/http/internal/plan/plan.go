// Package plan computes the consequences of a change from the states before and after it: what is created and removed,
// the subscribers and backlogs that go, and who gains access.
//
// It never sees the command that leads from one state to the other. So it finds side effects too, and two commands with
// the same effect have the same plan. It does no I/O: the caller supplies what the replicated state does not know.
package plan

import (
	"context"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
)

// PermitWidening ends the refusal of a removal that widens access.
const PermitWidening = "permit it with --allow-widening (over HTTP: allow_widening)"

// Transition is a change of the state. Only Before and After are required.
type Transition struct {
	// Before and After are complete states.
	Before, After *fsm.View
	// Viewer limits the plan to the topics and links that these permissions may see.
	Viewer *access.Permissions
	// TLS is set if the API needs credentials even without tokens.
	TLS bool
	// ByName is set if the user has named what the change removes; see [fsm.Kind.RemovesByName].
	ByName bool
	// Pattern identifies a policy that the user has set. Links of its topics get their warning even if it is not new.
	Pattern string
	// Now is the time in Unix nanoseconds. It decides which tokens have expired.
	Now int64

	// Certificates maps the principals of the known certificates to their highest roles.
	Certificates func() map[string]fsm.Role
	// Queued counts the events of a topic's receiver with that serial, or of all if that is 0. It returns nil for none.
	Queued func(t *topics.Topic, serial uint64) *api.Discarded
	// Outlasting returns the topics whose durable backlogs have outlasted their policy.
	Outlasting func() map[topics.ID]bool
	// Ordinary reports whether a topic of another cluster is known not to be durable.
	Ordinary func(topics.Remote) bool
}

// Plan returns all consequences. It starts no further count of queued events once ctx is done.
func (t Transition) Plan(ctx context.Context) api.Plan {
	p := t.Harm(ctx)
	p.Changes = t.Changes()
	return p
}

// Harm is like Plan, but omits Changes.
func (t Transition) Harm(ctx context.Context) api.Plan {
	p := api.Plan{Losses: t.Losses(ctx), AtRisk: t.atRisk(ctx), Cleared: t.Cleared()}
	if ctx.Err() != nil {
		p.Warnings = append(p.Warnings, "there was no time to count all queued events; try a longer --timeout")
	}
	p.Gains = t.Gains()
	for _, g := range p.Gains {
		p.Warnings = append(p.Warnings, "this widens access: "+g.Text)
	}
	for _, d := range p.AtRisk {
		p.Warnings = append(p.Warnings, riskWarning(d))
	}
	if warning := t.HiddenLinksWarning(); warning != "" {
		p.Warnings = append(p.Warnings, warning)
	}
	p.Warnings = slices.Concat(p.Warnings, t.latestWarnings(p.Cleared), t.policyWarnings(), t.linkWarnings())
	return p
}
