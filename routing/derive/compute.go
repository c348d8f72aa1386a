package derive

import (
	"cmp"
	"maps"
	"slices"

	"floe/routing"
)

// deriveRules recomputes the routes that come from the configuration, the E2Ts and the xApps.
func (f *Facts) deriveRules(was *Facts) (*Facts, error) {
	r := ruleBuilder{config: f.config, records: map[routing.Key][]routing.Record{}}
	for _, p := range f.config.Routes {
		r.platform(p)
	}
	r.e2ts(f.routedE2Ts())
	r.xapps(f.routedXApps(), f.sharedAnswers, f.unreachable)
	f.rules, f.omitted, f.programs = r.records, r.omitted, f.listPrograms()
	keys := slices.Collect(maps.Keys(f.rules))
	return f.derive(slices.AppendSeq(keys, maps.Keys(was.rules)))
}

// deriveAll recomputes all routes. A configuration change requires this, because it can renumber message types.
func (f *Facts) deriveAll(was *Facts) (*Facts, error) {
	next, err := f.deriveRules(was)
	if err != nil {
		return nil, err
	}
	keys := was.state.Table.Keys()
	for _, s := range next.subs {
		keys = append(keys, next.config.subscriptionKeys(s.SubID)...)
	}
	for i := range next.manual {
		keys = append(keys, next.manual[i].key())
	}
	return next.derive(keys)
}

// derive recomputes the entries of the given keys from their records. keys may be unsorted and contain duplicates.
func (f *Facts) derive(keys []routing.Key) (*Facts, error) {
	slices.SortFunc(keys, routing.Key.Compare)
	e := f.state.Edit()
	for _, key := range slices.Compact(keys) {
		if err := e.Add(&routing.Record{Verb: routing.Unroute, Key: key}); err != nil {
			return nil, err
		}
		for _, r := range f.records(key) {
			if err := e.Add(&r); err != nil {
				return nil, err
			}
		}
	}
	f.commit(e)
	return f, nil
}

// commit finishes an edit of f.state. If the table or the MEID map did not change, f keeps its old pointer, even a nil
// one.
func (f *Facts) commit(e *routing.Edit) {
	next, changes := e.Commit()
	if len(changes.Routes) > 0 {
		f.state.Table = next.Table
	}
	if len(changes.MEIDs) > 0 {
		f.state.MEIDs = next.MEIDs
	}
	f.touched.Routes = append(f.touched.Routes, changes.Routes...)
	f.touched.MEIDs = append(f.touched.MEIDs, changes.MEIDs...)
}

// records returns the records for a key: first those from the platform, E2T and xApp rules, then those from
// subscriptions, then the manual routes. For each sender, the last matching record wins.
func (f *Facts) records(key routing.Key) []routing.Record {
	records := slices.Clip(f.reachableCopies(f.rules[key]))
	records = append(records, f.subscriptionRecords(key)...)
	for _, h := range f.manualRoutes(key) {
		records = append(records, h.record())
	}
	return records
}

// Omitted returns the records that were left out because a component or
// message name is unknown or an endpoint is unusable, one line each.
func (f *Facts) Omitted() []string {
	f = f.orEmpty()
	return append(slices.Clip(f.omitted), f.omittedSubscriptions()...)
}

func keysOf[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
