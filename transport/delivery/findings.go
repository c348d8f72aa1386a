package delivery

import (
	"slices"

	"floe/cluster/finding"
)

// Findings returns the texts of [Hub.Problems] and [Hub.Warnings] with their codes.
func (h *Hub) Findings() finding.List {
	ailments := h.ailments()
	return slices.Concat(
		h.downLinks(),
		h.locatorProblems(),
		h.spoolProblems(),
		h.recentLosses(),
		h.Values().Findings(),
		h.stuckValueProblems(),
		stuckProblems(ailments),
		h.failedProblems(),
		finding.Of(finding.DeliveryStuck, h.copyProblems()...),
		finding.Of(finding.EventsStranded, h.budget.health.setAsideProblems()...),
		finding.Of(finding.Spool, h.budget.health.problems()...),
		h.partitionFindings(),
		waitingWarnings(ailments),
		h.oddCosts.warnings(),
	)
}

// Problems returns human-readable descriptions of external links that are down, spool failures, dropped events and a
// suspected partition of this node.
func (h *Hub) Problems() []string { return h.Findings().Problems() }

// Warnings describes the discarded backlogs that are no problem, the durable subscribers whose events wait, and odd costs.
func (h *Hub) Warnings() []string { return h.Findings().Warnings() }
