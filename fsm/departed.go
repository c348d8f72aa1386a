package fsm

import "slices"

// resilientVoters is the smallest number of voters that tolerates a failure.
const resilientVoters = 3

// departedAfter returns [View.Departed] once o has removed its member.
func (v *View) departedAfter(o DropMember) []string {
	member, known := v.Member(o.ID)
	others := filter(v.Departed, func(id *string) bool { return *id != o.ID })
	hasShrunk := v.Voters() == resilientVoters-1 || len(others) > 0
	switch {
	case !o.Unplanned:
		return others
	case known && !member.NonVoter && hasShrunk:
		return append(others[max(0, len(others)-resilientVoters):], o.ID)
	}
	return v.Departed
}

// stillDeparted returns [View.Departed] after a change of Servers.
func (v *View) stillDeparted() []string {
	if v.Voters() >= resilientVoters {
		return nil
	}
	return filter(v.Departed, func(id *string) bool { return !slices.Contains(v.Servers, Server{ID: *id, Voter: true}) })
}
