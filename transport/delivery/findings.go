package delivery

import "floe/cluster/finding"

// Findings returns the texts of [Hub.Problems] and [Hub.Warnings] with their codes.
func (h *Hub) Findings() (all finding.List) {
	ailments := h.ailments()
	all.Add(finding.DeliveryStuck, h.downLinks()...)
	all.Add(finding.Spool, h.spoolProblems()...)
	all = append(all, h.recentLosses()...)
	all.Add(finding.DeliveryStuck, stuckProblems(ailments)...)
	all.Add(finding.EventsFailed, h.failedProblems()...)
	all.Add(finding.DeliveryStuck, h.copyProblems()...)
	all.Add(finding.EventsStranded, h.budget.health.setAsideProblems()...)
	all.Add(finding.Spool, h.budget.health.problems()...)
	all = append(all, h.partitionFindings()...)
	all.Add(finding.Backlog, waitingWarnings(ailments)...)
	return all
}

// Problems returns human-readable descriptions of external links that are down, spool failures, dropped events and a
// suspected partition of this node.
func (h *Hub) Problems() []string { return h.Findings().Problems() }

// Warnings describes the discarded backlogs that are no problem, and the durable subscribers whose events wait.
func (h *Hub) Warnings() []string { return h.Findings().Warnings() }
