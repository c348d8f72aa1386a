package nbi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/routing"
)

// Comparison shows how floe's tables differ from rtmgr's.
type Comparison struct {
	// Apps has the routes of each application, sorted by name.
	Apps []Difference `json:"apps"`
	// MEIDs has the MEID map, which is the same for all applications.
	MEIDs Difference `json:"meids"`
	// Notes name rtmgr's invalid records, which are not compared.
	Notes []string `json:"notes"`
	// Changes has each difference of Apps and MEIDs once.
	Changes []RecordChange `json:"changes"`
	// Losers are the sorted receivers that lose messages through any of the changes.
	Losers []string `json:"losers"`
}

// RecordChange is a route or an MEID that differs.
type RecordChange struct {
	// Senders are the applications for which the route differs in this way. An MEID has none.
	Senders []string `json:"senders,omitempty"`
	// Rtmgr and Floe are the records in force, or empty.
	Rtmgr string `json:"rtmgr"`
	Floe  string `json:"floe"`
	// Losers are the receivers that get fewer of the messages under floe. "%meid" stands for the owners of MEIDs.
	Losers []string `json:"losers,omitempty"`
}

// Difference lists the records that an application would lose and gain under floe.
type Difference struct {
	Name    string   `json:"name,omitempty"`
	Removed []string `json:"removed"`
	Added   []string `json:"added"`
}

// Compare compares rtmgr's response to getdebuginfo with floe's route table, as the RMR library would read them. It
// covers the given applications, those that rtmgr knows, and every sender in either table.
func Compare(debugText, table string, apps []string) (Comparison, error) {
	dump, ok := readDebugInfo(debugText)
	if !ok {
		return Comparison{}, errors.New("not a response to getdebuginfo")
	}
	known, err := dump.programs()
	if err != nil {
		return Comparison{}, err
	}
	found := Found{Notes: []string{}}
	_, theirs, err := found.table(strings.Join(dump.RouteTable, "\n"))
	if err != nil {
		return Comparison{}, err
	}
	_, ours, err := found.table(table)
	if err != nil {
		return Comparison{}, err
	}
	names := slices.Concat(apps, known)
	for _, t := range []*routing.Table{theirs.Table, ours.Table} {
		for e := range t.All() {
			names = append(names, e.Senders...)
		}
	}
	slices.Sort(names)
	c := Comparison{Apps: []Difference{}, Notes: found.Notes, Changes: []RecordChange{}, Losers: []string{}}
	keys := routing.DiffTables(theirs.Table, ours.Table)
	slices.SortFunc(keys, routing.Key.Compare)
	names = slices.Compact(names)
	for _, name := range names {
		d := Difference{name, []string{}, []string{}}
		for _, key := range keys {
			d.add(routeText(routeFor(theirs.Table, key, name)), routeText(routeFor(ours.Table, key, name)))
		}
		c.Apps = append(c.Apps, d)
	}
	for _, key := range keys {
		c.Changes = append(c.Changes, routeChanges(theirs.Table, ours.Table, key, names)...)
	}
	c.MEIDs = Difference{"", []string{}, []string{}}
	for _, meid := range slices.Sorted(slices.Values(routing.DiffMEIDs(theirs.MEIDs, ours.MEIDs))) {
		change := RecordChange{Rtmgr: ownerRecord(theirs.MEIDs, meid), Floe: ownerRecord(ours.MEIDs, meid)}
		if owner, ok := theirs.MEIDs.Owner(meid); ok {
			change.Losers = []string{owner}
		}
		c.MEIDs.add(change.Rtmgr, change.Floe)
		c.Changes = append(c.Changes, change)
	}
	for _, change := range c.Changes {
		c.Losers = append(c.Losers, change.Losers...)
	}
	slices.Sort(c.Losers)
	c.Losers = slices.Compact(c.Losers)
	return c, nil
}

// routeChanges returns the distinct ways in which a key differs for the applications.
func routeChanges(theirs, ours *routing.Table, key routing.Key, apps []string) (changes []RecordChange) {
	general := routing.Key{MType: key.MType, SubID: routing.AnySubID}
	for _, app := range apps {
		before, after := routeFor(theirs, key, app), routeFor(ours, key, app)
		if routeText(before) == routeText(after) {
			continue
		}
		// The library falls back to the route without a subscription id.
		before = cmp.Or(before, routeFor(theirs, general, app))
		after = cmp.Or(after, routeFor(ours, general, app))
		change := RecordChange{Rtmgr: routeText(before), Floe: routeText(after), Losers: losers(before, after)}
		i := slices.IndexFunc(changes, func(c RecordChange) bool { return c.Rtmgr == change.Rtmgr && c.Floe == change.Floe })
		if i < 0 {
			i = len(changes)
			changes = append(changes, change)
		}
		changes[i].Senders = append(changes[i].Senders, app)
	}
	return changes
}

// losers returns the sorted receivers whose share of a route's messages falls.
func losers(before, after *routing.Record) (list []string) {
	remaining := shares(after)
	for receiver, share := range shares(before) {
		if remaining[receiver] < share {
			list = append(list, receiver)
		}
	}
	slices.Sort(list)
	return list
}

// shares returns the fraction of a route's messages that each receiver gets. The members of a group take turns.
func shares(r *routing.Record) map[string]float64 {
	if r == nil {
		return nil
	}
	if r.ByMEID {
		return map[string]float64{meidMark: 1}
	}
	all := map[string]float64{}
	for _, group := range r.Groups {
		for _, member := range group {
			all[member] = min(1, all[member]+1/float64(len(group)))
		}
	}
	return all
}

func (d *Difference) add(theirs, ours string) {
	if theirs != ours && theirs != "" {
		d.Removed = append(d.Removed, theirs)
	}
	if theirs != ours && ours != "" {
		d.Added = append(d.Added, ours)
	}
}

// configs decodes the inventory in a response.
func (d debugInfo) configs() (c routeConfigs, err error) {
	if err := checkItems(d.RouteConfigs); err != nil {
		return c, fmt.Errorf("RouteConfigs: %w", err)
	}
	if d.RouteConfigs != "" {
		if err := json.Unmarshal([]byte(d.RouteConfigs), &c); err != nil {
			return c, fmt.Errorf("RouteConfigs is invalid: %w", describeJSONError(err))
		}
	}
	return c, nil
}

// programs returns the endpoints of the applications in a response.
func (d debugInfo) programs() ([]string, error) {
	c, err := d.configs()
	all := slices.Collect(maps.Keys(c.E2Ts))
	for _, p := range c.Pcs {
		all = append(all, p.Endpoint())
	}
	for it := range instancesOf(c.XApps) {
		all = append(all, it.Endpoint)
	}
	return all, err
}

// routeFor returns the record that is in force for a key in an application, or nil. Its groups are sorted, because
// rtmgr writes them in random order.
func routeFor(t *routing.Table, key routing.Key, app string) *routing.Record {
	for _, e := range slices.Backward(t.Entries(key)) {
		if !e.General() && !slices.Contains(e.Senders, app) {
			continue
		}
		if e.Hidden {
			break
		}
		groups := slices.SortedFunc(slices.Values(e.Groups), slices.Compare)
		return &routing.Record{Key: key, ByMEID: e.ByMEID, Groups: groups}
	}
	return nil
}

func routeText(r *routing.Record) string {
	if r == nil {
		return ""
	}
	return recordText(r)
}

func ownerRecord(m *routing.MEIDMap, meid string) string {
	if owner, ok := m.Owner(meid); ok {
		return "mme_ar|" + owner + "|" + meid
	}
	return ""
}
