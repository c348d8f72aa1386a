package manager

import (
	"math/rand/v2"
	"slices"

	"floe/routing"
)

// The library overwrites its stash file with each table or route delta, and other processes use that file as their
// seed. So a small table is sent complete.

// smallTable returns all routes of to as one message of at most limit bytes, or nil. The app must hold from. The message
// includes the MEID map if that fits too, and must include it if it has changed.
func (cc *contentCache) smallTable(from, to *snapshot, who audience, limit int) *content {
	if to.mapOnly || to.state.Table.Len() > limit/len("mse|1|1|a:1\n") {
		return nil
	}
	entry := cc.get(snapshotPair{from, to})
	changed := entry.difference(from, to).meids
	var gone []string
	for _, meid := range changed {
		if _, exists := to.state.MEIDs.Owner(meid); !exists {
			gone = append(gone, meid)
		}
	}
	var candidates []routing.State
	if to.state.MEIDs.Len() <= limit/len("gnb_1 ") {
		candidates = append(candidates, to.state)
	}
	if len(gone) == len(changed) && to.state.MEIDs.Len() > 0 {
		candidates = append(candidates, routing.State{Table: to.state.Table})
	}
	encode := func() *content {
		cc.encoders <- struct{}{}
		defer func() { <-cc.encoders }()
		for _, state := range candidates {
			enc := cc.encoder(to, who)
			enc.Groups = shuffledGroups(from, to)
			if c := newContent(to, enc, true, enc.Full(state, gone)); c.singleMessage() && c.size <= limit {
				return c
			}
		}
		return nil
	}
	if len(who.own) > 0 {
		return encode()
	}
	return entry.small.content(who, encode)
}

// shuffledGroups returns a [routing.Encoder.Groups] that shuffles the members of each unchanged route. A complete table
// restarts the library's round robin, so frequent changes would send everything to the first member. A rotation would
// favour the member after the sender, which the library skips. Groups of one size stay in step with each other.
func shuffledGroups(from, to *snapshot) func(*routing.Entry) ([][]string, bool) {
	return func(e *routing.Entry) ([][]string, bool) {
		groups, byMEID := to.rewriter.groups(e)
		takesTurns := slices.ContainsFunc(groups, func(members []string) bool { return len(members) > 1 })
		if !takesTurns || !slices.ContainsFunc(from.state.Table.Entries(e.Key), e.Equal) {
			return groups, byMEID
		}
		if before, _ := from.rewriter.groups(e); !slices.EqualFunc(before, groups, slices.Equal) {
			return groups, byMEID
		}
		shuffled := make([][]string, len(groups))
		for i, members := range groups {
			for _, position := range rand.New(rand.NewPCG(to.version, 0)).Perm(len(members)) {
				shuffled[i] = append(shuffled[i], members[position])
			}
		}
		return shuffled, byMEID
	}
}
