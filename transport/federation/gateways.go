package federation

import (
	"slices"

	"floe/fsm"
)

// enoughGateways is up to how many nodes the voters are supplemented with non-voters.
const enoughGateways = 7

// Gateways returns the members that other clusters are told about, out of those that
// are eligible: all voters, and non-voters until there are seven.
func Gateways(v *fsm.View, eligible func(fsm.Member) bool) []fsm.Member {
	var voters, others []fsm.Member
	for _, m := range v.Members {
		switch {
		case !eligible(m):
		case slices.Contains(v.Servers, fsm.Server{ID: m.ID, Voter: true}):
			voters = append(voters, m)
		default:
			others = append(others, m)
		}
	}
	return append(voters, others[:min(len(others), max(0, enoughGateways-len(voters)))]...)
}
