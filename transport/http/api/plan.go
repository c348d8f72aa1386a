package api

import "slices"

// Plan describes the consequences of a change.
type Plan struct {
	// Changes lists the topics, links and queue groups that are created, changed and removed.
	Changes []Change `json:"changes"`
	// Losses lists the subscribers and backlogs that go.
	Losses []Loss `json:"losses,omitempty"`
	// AtRisk counts the queued durable events that a weaker policy may discard.
	AtRisk []Discarded `json:"at_risk,omitempty"`
	// Cleared lists the topics with --latest that lose their values.
	Cleared []string `json:"cleared,omitempty"`
	// Gains lists the principals that gain access.
	Gains []Gain `json:"gains,omitempty"`
	// Warnings describe the gains, the events at risk, and what else weakens delivery.
	Warnings []string `json:"warnings,omitempty"`
	// Refusal is set if the removal would be refused because it widens access.
	Refusal string `json:"refusal,omitempty"`
	// Scope is opaque. A change that has it in the header floe-scope is refused if it would do more than this plan.
	Scope string `json:"scope,omitempty"`
	// RaisesVersion is false. The cluster version rises by itself, and not through a change.
	RaisesVersion bool `json:"raises_version,omitempty"`
	// Takeover is set for a restore that may affect another cluster's clients, if the request asks for it.
	Takeover *Takeover `json:"takeover,omitempty"`
	// Access is set for a restore.
	Access *RestoredAccess `json:"access,omitempty"`
}

// Gain is access that a principal did not have before a change.
type Gain struct {
	// Who is the principal, or "*" for all that have no grant.
	Who string `json:"who"`
	// Text is a human-readable description.
	Text string `json:"text"`
}

// NeedsConsent reports whether the change widens access, clears latest values, or may discard or set aside acknowledged durable events.
func (p Plan) NeedsConsent() bool {
	durable := func(l Loss) bool { return l.Discarded != nil && l.Discarded.Durable }
	return len(p.Gains)+len(p.AtRisk)+len(p.Cleared) > 0 || slices.ContainsFunc(p.Losses, durable)
}
