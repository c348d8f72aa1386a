package diff

import (
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
)

// Routes returns the records that the loaded routes lose and gain.
func Routes(before, after *fsm.View) api.RoutesDiff {
	old, next := before.Routes.Loaded, after.Routes.Loaded
	changes := routing.Diff(old, next)
	return api.RoutesDiff{Version: before.Routes.Version,
		Removed: Records(old, next, changes), Added: Records(next, old, changes)}
}

// Records returns s's records for the route keys and MEIDs that differ in other. It lists all entries of a changed
// key, because their order matters.
func Records(s, other routing.State, c routing.Changes) []string {
	out := []string{}
	for _, key := range c.Routes {
		for _, e := range s.Table.Entries(key) {
			out = append(out, e.String())
		}
	}
	for _, meid := range slices.Compact(slices.Sorted(slices.Values(c.MEIDs))) {
		owner, known := s.MEIDs.Owner(meid)
		if was, _ := other.MEIDs.Owner(meid); known && was != owner {
			out = append(out, "mme_ar|"+owner+"|"+meid)
		}
	}
	return out
}
