package fsm

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"floe/routing"
)

// LoadInverse describes how to take a change of the routes and MEIDs back.
type LoadInverse struct {
	// Blocks equal those of [View.Inverse].
	Blocks []RouteBlock
	// Left has what the change leaves, for each Unroute record and each MEID in Blocks: the text of the key's entries, or
	// the MEID's owner.
	Left []string
	// Cut is true if the history would lack a part of the change.
	Cut bool
}

// InverseLoad is a shortcut for [View.Simulate] and [View.Inverse]. It compares the records with the loaded routes, and builds
// no new state, which would cost as much as the load. So it does not notice an invalid record or an exceeded limit.
func (v *View) InverseLoad(o ChangeRoutes) (LoadInverse, error) {
	d := draft{View: *v}
	if err := cmp.Or(v.Routes.Check(o.If), d.checkBlocks(o.Blocks)); err != nil {
		return LoadInverse{}, err
	}
	keys, err := outcomes(v.Routes.Loaded.Table, o.Blocks)
	if err != nil {
		return LoadInverse{}, err
	}
	var b inverseBuilder
	b.addRoutes(v.Routes.Loaded.Table, keys)
	b.addMEIDs(v.Routes.Loaded.MEIDs, o.Blocks)
	b.Cut = tooManyToRecord(b.keys, b.moves) || b.historyBytes > maxChange
	return b.LoadInverse, nil
}

type inverseBuilder struct {
	LoadInverse
	keys         int // that change
	moves        int // how often an MEID gets another owner
	historyBytes int
}

// keyedRecords are route records of one key.
type keyedRecords struct {
	key     routing.Key
	place   int // in the load
	records []RouteRecord
}

// routesByKey returns an item for each route record that takes effect, ordered by key and place. If blocks replace the
// table, full is true, and each old entry has an item without a record.
func routesByKey(was *routing.Table, blocks []RouteBlock) (list []keyedRecords, full bool) {
	for _, block := range blocks {
		if block.Kind == routing.FullTable {
			list = list[:0]
			full = true
		}
		list = slices.Grow(list, len(block.Records))
		for i := range block.Records {
			if r := &block.Records[i]; r.Verb == routing.Route || r.Verb == routing.Unroute {
				list = append(list, keyedRecords{routing.Key{MType: r.MType, SubID: r.SubID}, len(list), block.Records[i : i+1]})
			}
		}
	}
	if full {
		for e := range was.Unsorted() {
			list = append(list, keyedRecords{key: e.Key, place: -1})
		}
	}
	slices.SortFunc(list, func(a, b keyedRecords) int {
		if a.key != b.key {
			return a.key.Compare(b.key)
		}
		return a.place - b.place
	})
	return list, full
}

// outcomes returns the keys that blocks may change, in order, each with the records of the entries that it then has.
func outcomes(was *routing.Table, blocks []RouteBlock) ([]keyedRecords, error) {
	list, full := routesByKey(was, blocks)
	base := routing.State{Table: was}
	if full {
		base.Table = nil
	}
	// A key's only route is its outcome. An edit works out that of several records, or of a record and old entries.
	var edit []RouteRecord
	keys := list[:0]
	for rest := list; len(rest) > 0; {
		k, from := rest[0], len(edit)
		for ; len(rest) > 0 && rest[0].key == k.key; rest = rest[1:] {
			edit = append(edit, rest[0].records...)
			k.records = rest[0].records
		}
		if len(edit) == from+1 && edit[from].Verb == routing.Route && len(base.Table.Entries(k.key)) == 0 {
			edit = edit[:from]
		} else {
			k.records = nil
		}
		keys = append(keys, k)
	}
	edited, _, err := base.Apply(RouteUpdate([]RouteBlock{{Kind: routing.TableDelta, Records: edit}}))
	if err != nil {
		return nil, err
	}
	for i, k := range keys {
		if k.records == nil {
			keys[i].records = recordsOf(edited.Table.Entries(k.key))
		}
	}
	return keys, nil
}

func (b *inverseBuilder) addRoutes(was *routing.Table, keys []keyedRecords) {
	removals := make([]RouteRecord, 0, len(keys)+min(len(keys), was.Len())) // with room for restored
	var restored []RouteRecord
	var leftOfRestored []string
	b.Left = make([]string, 0, len(keys))
	for _, k := range keys {
		change := RouteChange{Was: recordsOf(was.Entries(k.key)), Is: k.records}
		if slices.EqualFunc(change.Was, change.Is, RouteRecord.Equal) {
			continue
		}
		removals = append(removals, RouteRecord{Verb: routing.Unroute, MType: k.key.MType, SubID: k.key.SubID})
		restored = append(restored, change.Was...)
		b.historyBytes += change.size()
		left := textOf(change.Is)
		b.Left = append(b.Left, left)
		for i := range change.Was {
			if change.Was[i].Verb == routing.Unroute { // it hides the key from some senders
				leftOfRestored = append(leftOfRestored, left)
			}
		}
	}
	b.keys = len(removals)
	b.Left = append(b.Left, leftOfRestored...)
	if len(removals) > 0 {
		b.Blocks = append(b.Blocks, RouteBlock{Kind: routing.TableDelta, Records: append(removals, restored...)})
	}
}

func textOf(records []RouteRecord) string {
	texts := make([]string, len(records))
	for i := range records {
		texts[i] = records[i].Text()
	}
	return strings.Join(texts, "")
}

// namedMEID is one mention of an MEID in a load.
type namedMEID struct {
	meid  string
	place int // of its record
}

// meidsByName returns the MEIDs that blocks name, ordered by name and place, and for each place the owner, or "" for a removal.
func meidsByName(blocks []RouteBlock) (list []namedMEID, owners []string) {
	list = make([]namedMEID, 0, MEIDsNamed(blocks))
	for _, block := range blocks {
		for i := range block.Records {
			r := &block.Records[i]
			for _, meid := range r.MEIDs {
				list = append(list, namedMEID{meid, len(owners)})
			}
			if len(r.MEIDs) > 0 {
				owners = append(owners, r.Owner)
			}
		}
	}
	slices.SortFunc(list, func(a, b namedMEID) int { return cmp.Or(strings.Compare(a.meid, b.meid), a.place-b.place) })
	return list, owners
}

func (b *inverseBuilder) addMEIDs(was *routing.MEIDMap, blocks []RouteBlock) {
	list, owners := meidsByName(blocks)
	byOwner := map[string][]int32{} // the last mentions of the MEIDs that an owner loses, as indexes of list
	for i := 0; i < len(list); {
		change := MEIDChange{MEID: list[i].meid}
		change.Was, _ = was.Owner(change.MEID)
		change.Is = change.Was
		for ; i < len(list) && list[i].meid == change.MEID; i++ {
			if next := owners[list[i].place]; next != change.Is {
				change.Is = next
				b.moves++
			}
		}
		if change.Is != change.Was {
			byOwner[change.Was] = append(byOwner[change.Was], int32(i-1))
			b.historyBytes += change.size()
		}
	}
	b.Left = slices.Grow(b.Left, b.moves)
	var records []RouteRecord
	for _, owner := range slices.Sorted(maps.Keys(byOwner)) {
		meids := make([]string, 0, len(byOwner[owner]))
		for _, i := range byOwner[owner] {
			meids = append(meids, list[i].meid)
			b.Left = append(b.Left, owners[list[i].place])
		}
		records = append(records, ownerRecord(owner, meids...))
	}
	if len(records) > 0 {
		b.Blocks = append(b.Blocks, RouteBlock{Kind: routing.MapUpdate, Records: records})
	}
}
