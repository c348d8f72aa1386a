package nbi

import (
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
	c := Comparison{Apps: []Difference{}, Notes: found.Notes}
	keys := routing.DiffTables(theirs.Table, ours.Table)
	slices.SortFunc(keys, routing.Key.Compare)
	for _, name := range slices.Compact(names) {
		d := Difference{name, []string{}, []string{}}
		for _, key := range keys {
			d.add(routeFor(theirs.Table, key, name), routeFor(ours.Table, key, name))
		}
		c.Apps = append(c.Apps, d)
	}
	c.MEIDs = Difference{"", []string{}, []string{}}
	for _, meid := range slices.Sorted(slices.Values(routing.DiffMEIDs(theirs.MEIDs, ours.MEIDs))) {
		c.MEIDs.add(ownerRecord(theirs.MEIDs, meid), ownerRecord(ours.MEIDs, meid))
	}
	return c, nil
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

// routeFor returns the record that is in force for a key in an application, or "". Its groups are sorted, because
// rtmgr writes them in random order.
func routeFor(t *routing.Table, key routing.Key, app string) string {
	for _, e := range slices.Backward(t.Entries(key)) {
		if !e.General() && !slices.Contains(e.Senders, app) {
			continue
		}
		if e.Hidden {
			break
		}
		groups := slices.SortedFunc(slices.Values(e.Groups), slices.Compare)
		return recordText(&routing.Record{Key: key, ByMEID: e.ByMEID, Groups: groups})
	}
	return ""
}

func ownerRecord(m *routing.MEIDMap, meid string) string {
	if owner, ok := m.Owner(meid); ok {
		return "mme_ar|" + owner + "|" + meid
	}
	return ""
}
