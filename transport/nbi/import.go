package nbi

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/routing"
	"floe/routing/derive"
	"floe/transport/nbi/internal/inventory"
)

// Found is the result of importing rtmgr's configuration and state.
type Found struct {
	// Changes make the inventory match rtmgr's. Some of them may have no effect.
	Changes []derive.Change
	// Facts is a human-readable summary of what was imported.
	Facts []string
	// Notes describes what will behave differently than under rtmgr.
	Notes []string
}

// Read imports rtmgr's configuration file (see [ParseFile]), its response to getdebuginfo, or both. The now parameter
// is the current inventory, to which the changes will be applied.
//
//	The response lists xApps, E2Ts and components directly. Subscriptions are inferred from the RIC_SUB_RESP routes,
//
// which rtmgr creates only for subscriptions. Any route that cannot be derived from all this becomes a manual route, so
// that no receiver loses messages.
func Read(now *derive.Facts, texts []string) (Found, error) {
	var f Found
	config := now.Config()
	var dump *debugInfo
	for i, text := range texts {
		if err := checkItems(text); err != nil {
			return Found{}, fmt.Errorf("text %d: %w", i+1, err)
		}
		d, ok := readDebugInfo(text)
		switch {
		case ok && dump != nil:
			return Found{}, errors.New("two answers to getdebuginfo: give one")
		case ok:
			dump = &d
		default:
			file, err := ParseFile([]byte(text))
			if err != nil {
				return Found{}, fmt.Errorf("text %d is %w", i+1, unrecognized(err))
			}
			config = file.Config
			f.found("%d message types, %d components, %d platform routes",
				len(config.MessageTypes), len(config.Components), len(config.Routes))
		}
	}
	if dump == nil {
		if len(texts) > 0 {
			f.change(derive.Change{Kind: derive.SetConfig, Config: &config})
		}
		next, _, err := now.ApplyAll(f.Changes)
		f.noteOmitted(next)
		return f, err
	}
	err := f.read(now, config, dump)
	return f, err
}

// Recognize returns an error unless text is in a format that [Read] accepts.
func Recognize(text string) error {
	if _, ok := readDebugInfo(text); ok {
		return nil
	}
	if _, err := ParseFile([]byte(text)); err != nil {
		return unrecognized(err)
	}
	return nil
}

func unrecognized(err error) error {
	return fmt.Errorf("neither an answer to getdebuginfo nor a configuration file: %w", err)
}

// readDebugInfo decodes text, and reports whether it is a response to getdebuginfo.
func readDebugInfo(text string) (debugInfo, bool) {
	var d debugInfo
	err := json.Unmarshal([]byte(text), &d)
	return d, err == nil && (d.RouteTable != nil || d.RouteConfigs != "")
}

func (f *Found) change(c derive.Change) { f.Changes = append(f.Changes, c) }

func (f *Found) found(format string, args ...any) {
	f.Facts = append(f.Facts, fmt.Sprintf(format, args...))
}

func (f *Found) note(format string, args ...any) {
	f.Notes = append(f.Notes, fmt.Sprintf(format, args...))
}

func (f *Found) read(now *derive.Facts, config derive.Config, dump *debugInfo) error {
	old, err := dump.configs()
	if err != nil {
		return err
	}
	records, state, err := f.table(strings.Join(dump.RouteTable, "\n"))
	if err != nil {
		return err
	}
	if len(now.Unreachable()) > 0 { // rtmgr's records for them would otherwise become manual routes
		f.change(derive.Change{Kind: derive.SetUnreachable})
	}
	f.config(config, old.Pcs)
	f.change(derive.Change{Kind: derive.SetXApps, XApps: old.XApps})
	f.found("%d xApps", len(old.XApps))
	f.e2ts(now, old.E2Ts, state.MEIDs)
	f.subscriptions(now, config, records, instancesOf(old.XApps))
	next, _, err := now.ApplyAll(f.Changes)
	if err != nil {
		return err
	}
	f.noteOmitted(next)
	return f.keepUnexplained(next, records)
}

// table parses a route table. It skips invalid records and adds a note for each.
func (f *Found) table(text string) ([]routing.Record, routing.State, error) {
	var lines []string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, withoutCount(line))
		}
	}
	p := routing.Parse(strings.Join(lines, "\n")+"\n", routing.Options{})
	if p.Err() != nil {
		for _, bad := range p.Findings {
			if at := bad.Line - 1; bad.Severity == routing.Error && at >= 0 && at < len(lines) && lines[at] != "" {
				f.note("%s: left out: %s", lines[at], bad.Text)
				lines[at] = ""
			}
		}
		p = routing.Parse(strings.Join(lines, "\n")+"\n", routing.Options{})
	}
	if err := p.Err(); err != nil {
		return nil, routing.State{}, fmt.Errorf("RouteTable: %w", err)
	}
	var records []routing.Record
	for _, b := range p.Update.Blocks {
		for _, r := range b.Records {
			if r.Verb == routing.Route {
				records = append(records, r)
			}
		}
	}
	state, _, err := routing.State{}.Apply(p.Update)
	return records, state, err
}

// withoutCount removes the record count from the end line of a table or MEID map.
func withoutCount(line string) string {
	if strings.HasPrefix(line, "newrt|end") {
		return "newrt|end"
	}
	if strings.HasPrefix(line, "meid_map|end") {
		return "meid_map|end"
	}
	return line
}

// config sets the configuration. It uses the given components if config has none.
func (f *Found) config(config derive.Config, components []derive.Component) {
	if len(config.Components) == 0 {
		config.Components = components
	}
	if len(config.Routes) == 0 {
		f.note("the platform routes of the configuration file are not known: give that file, too")
	}
	f.change(derive.Change{Kind: derive.SetConfig, Config: &config})
	f.found("%d components", len(config.Components))
}

// e2ts imports the E2Ts and the owners of RANs. If an E2T's list contradicts the MEID map, the map wins, because RMR
// applications route by it.
func (f *Found) e2ts(now *derive.Facts, old map[string]e2tInfo, owners *routing.MEIDMap) {
	c := derive.Change{Kind: derive.SetE2Ts, Base: now.Mark(derive.SetE2Ts)}
	rans := map[string]string{}
	for _, address := range slices.Sorted(maps.Keys(old)) {
		c.E2Ts = append(c.E2Ts, derive.E2T{Address: address, RANs: old[address].RANList})
		for _, ran := range old[address].RANList {
			rans[ran] = address
		}
	}
	others := map[string][]string{}
	for ran, owner := range owners.Sorted() {
		if rans[ran] == owner {
			continue
		}
		if rans[ran] != "" {
			f.note("RAN %s is in the list of E2T %s, and the table gives it to %s: taken from there",
				ran, rans[ran], owner)
		}
		rans[ran] = owner
		others[owner] = append(others[owner], ran)
	}
	for _, owner := range slices.Sorted(maps.Keys(others)) {
		c.Owners = append(c.Owners, derive.E2T{Address: owner, RANs: others[owner]})
	}
	f.change(c)
	f.found("%d E2Ts, %d RANs", len(c.E2Ts), len(rans))
}

// The name and default number of the message type whose routes reveal the subscriptions.
const (
	subscriptionResponse     = "RIC_SUB_RESP"
	subscriptionResponseType = 12011
)

func (f *Found) subscriptions(now *derive.Facts, config derive.Config, records []routing.Record, xapps inventory.List) {
	mtype := int32(subscriptionResponseType)
	for _, m := range config.MessageTypes {
		if m.Name == subscriptionResponse {
			mtype = m.Number
		}
	}
	endpoints := map[int32][]string{}
	for _, r := range records {
		if r.Key.MType == mtype && r.Key.SubID >= 0 {
			for _, group := range r.Groups {
				endpoints[r.Key.SubID] = append(endpoints[r.Key.SubID], group...)
			}
		}
	}
	c := derive.Change{Kind: derive.SetSubscriptions}
	if next, _, err := now.ApplyAll(f.Changes); err == nil { // the xApps affect the mark; the caller reports an error
		c.Base = next.Mark(c.Kind)
	}
	for _, id := range slices.Sorted(maps.Keys(endpoints)) {
		list := slices.Sorted(slices.Values(endpoints[id]))
		c.Subscriptions = append(c.Subscriptions, derive.Subscription{SubID: id, Endpoints: slices.Compact(list)})
	}
	f.found("%d subscriptions", len(c.Subscriptions))
	// submgr goes on listing the subscriptions of an undeployed xApp. If they were deleted here, a poll would route them.
	for _, sub := range now.Subscriptions() {
		for _, endpoint := range sub.Endpoints {
			if !xapps[xappItem(endpoint)] && !slices.Contains(endpoints[sub.SubID], endpoint) {
				it := subscriberItem(sub.SubID, endpoint)
				c.Subscriptions = append(c.Subscriptions, derive.Subscription{SubID: sub.SubID, Endpoints: []string{endpoint}})
				c.Exceptions = append(c.Exceptions, derive.Exception{Item: it, State: derive.Orphaned})
				f.note("%v gets no routes, because rtmgr does not know that xApp", it)
			}
		}
	}
	f.change(c)
}

// entryFor returns the entry for exactly that sender. An empty sender selects the entry that applies to all senders.
func entryFor(table *routing.Table, key routing.Key, sender string) *routing.Entry {
	for _, e := range table.Entries(key) {
		if !e.Hidden && (sender == "" && e.General() || sender != "" && slices.Contains(e.Senders, sender)) {
			return e
		}
	}
	return nil
}

// reaches reports whether entry e delivers to every endpoint that record r names.
func reaches(e *routing.Entry, r *routing.Record) bool {
	if e.ByMEID != r.ByMEID {
		return false
	}
	all := slices.Concat(e.Groups...)
	missed := func(endpoint string) bool { return !slices.Contains(all, endpoint) }
	return !slices.ContainsFunc(slices.Concat(r.Groups...), missed)
}

func recordText(r *routing.Record) string {
	e := routing.Entry{Key: r.Key, Senders: r.Senders, ByMEID: r.ByMEID, Groups: r.Groups}
	return e.String()
}
