package fsm

import (
	"slices"
	"strings"

	"floe/routing"
)

// routes records the differences between two routing states for the keys and MEIDs in c.
func (e *effect) routes(was, is routing.State, c routing.Changes, derived bool) {
	e.change.NRoutes += len(c.Routes)
	e.change.NMEIDs += len(c.MEIDs)
	if 60*len(c.Routes)+50*len(c.MEIDs) > 2*maxChange {
		e.change.Cut = true // too many to record, and comparing them would be slow
		return
	}
	for _, key := range sortedKeys(c.Routes) {
		change := RouteChange{MType: key.MType, SubID: key.SubID, Derived: derived,
			Was: recordsOf(was.Table.Entries(key)), Is: recordsOf(is.Table.Entries(key))}
		if slices.EqualFunc(change.Was, change.Is, RouteRecord.Equal) {
			continue
		}
		if !e.reserve(change.size()) {
			return
		}
		e.change.Routes = append(e.change.Routes, change)
	}
	for _, meid := range union(c.MEIDs, nil) {
		// Clone meid, because it shares memory with the entire load.
		change := MEIDChange{MEID: strings.Clone(meid), Derived: derived}
		change.Was, _ = was.MEIDs.Owner(meid)
		change.Is, _ = is.MEIDs.Owner(meid)
		if change.Was == change.Is {
			continue
		}
		if !e.reserve(change.size()) {
			return
		}
		e.change.MEIDs = append(e.change.MEIDs, change)
	}
}

func sortedKeys(keys []routing.Key) []routing.Key {
	keys = slices.Clone(keys)
	slices.SortFunc(keys, routing.Key.Compare)
	return slices.Compact(keys)
}

func recordsOf(entries []*routing.Entry) []RouteRecord {
	var records []RouteRecord
	for _, e := range entries {
		records = append(records, recordOfEntry(e))
	}
	return records
}
