package raftnet

import "testing"

func TestReadIsConfirmedOnlyByLaterResponsesOfVotersInItsTerm(t *testing.T) {
	voters := []string{"self", "a", "b"}
	for name, tc := range map[string]struct {
		from   string
		answer confirmation
		want   bool
	}{
		"valid":          {"a", confirmation{5, 1}, true},
		"sent too early": {"a", confirmation{5, 0}, false},
		"earlier term":   {"a", confirmation{4, 1}, false},
		"later term":     {"a", confirmation{6, 1}, false},
		"non-voter":      {"c", confirmation{5, 1}, false},
	} {
		r := newReads()
		ticket, _ := r.Draw(voters, "self")
		r.confirm(tc.from, tc.answer)
		if got := r.Majority(voters, "self", 5, ticket); got != tc.want {
			t.Errorf("%s: read confirmed = %v, want the opposite", name, got)
		}
	}
}
