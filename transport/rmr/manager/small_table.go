package manager

import "floe/routing"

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
