package nbi

import (
	"maps"
	"slices"
	"sync"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/finding"
	"floe/routing/derive"
	"floe/topics/brief"
	"floe/transport/nbi/internal/inventory"
)

// notices holds what this node's polls found that an operator should know, by source.
type notices struct {
	mu       sync.Mutex
	kept     map[string][]derive.Item // the items that have routes although the manager does not list them
	missing  map[string][]derive.Item // the items that have none although the manager lists them
	failures map[string]string
}

func describe(items []derive.Item) string {
	names := make([]string, len(items))
	for i, it := range slices.SortedFunc(slices.Values(items), derive.Item.Compare) {
		names[i] = it.String()
	}
	return brief.List(names, brief.Usual)
}

func (s *Sources) noteKept(manager string, items []derive.Item) {
	s.notices.mu.Lock()
	defer s.notices.mu.Unlock()
	if len(items) > 0 && !slices.Equal(items, s.notices.kept[manager]) {
		s.log.Warn("keeping the routes of what a manager does not list", "manager", manager, "what", describe(items))
	}
	s.notices.kept[manager] = items
}

func (s *Sources) noteMissing(manager string, items []derive.Item) {
	s.notices.mu.Lock()
	defer s.notices.mu.Unlock()
	s.notices.missing[manager] = items
}

// noteFailure records a lasting failure of a source. An empty text clears it.
func (s *Sources) noteFailure(source, text string) {
	s.notices.mu.Lock()
	defer s.notices.mu.Unlock()
	s.notices.failures[source] = text
}

func (f *follower) logTransitions(before, after inventory.Items) {
	var withheld, restored, relisted, dropped []derive.Item
	for it, r := range before {
		switch now := after[it].State; {
		case now == r.State:
		case now == derive.Withheld:
			withheld = append(withheld, it)
		case now == derive.Active && r.State == derive.Withheld:
			restored = append(restored, it)
		case now == derive.Active && r.State == derive.Removed:
			relisted = append(relisted, it)
		case now == derive.Absent && r.State.Held():
			dropped = append(dropped, it)
		}
	}
	if len(withheld) > 0 {
		f.log.Warn("withholding the routes of what is unlisted and unreachable", "manager", f.manager, "what", describe(withheld))
	}
	if len(restored) > 0 {
		f.log.Info("restored withheld routes", "manager", f.manager, "what", describe(restored))
	}
	if len(relisted) > 0 {
		f.log.Warn("restored what a call removed, because it is still listed and running", "manager", f.manager, "what", describe(relisted))
	}
	if len(dropped) > 0 {
		f.log.Info("dropped what has expired or was replaced", "manager", f.manager, "what", describe(dropped))
	}
}

// Problems names the managers whose requests keep failing, and the lasting differences from their lists.
func (s *Sources) Problems() []string { return s.Findings().Problems() }

// Findings returns the texts of [Sources.Problems] with their codes, and a warning for the subscriptions that submgr does not
// list. Those are no problem, because an xApp may register an id of its own.
func (s *Sources) Findings() (all finding.List) {
	s.notices.mu.Lock()
	defer s.notices.mu.Unlock()
	for _, source := range slices.Sorted(maps.Keys(s.notices.failures)) {
		if text := s.notices.failures[source]; text != "" {
			all.Add(finding.RICInventory, text)
		}
	}
	for _, f := range s.followers() {
		if len(s.notices.kept[f.manager]) == 0 && len(s.notices.missing[f.manager]) == 0 {
			continue
		}
		current := itemsOf(s.config.Cluster.View().Routes.Facts, f.part) // a call may have settled some since the poll
		kept := slices.DeleteFunc(slices.Clone(s.notices.kept[f.manager]), func(it derive.Item) bool {
			return current[it].State != derive.Active && current[it].State != derive.Merged
		})
		if len(kept) > 0 {
			all = append(all, keptFinding(f.manager, kept))
		}
		missing := slices.DeleteFunc(slices.Clone(s.notices.missing[f.manager]), func(it derive.Item) bool {
			return current[it].State.Held()
		})
		if len(missing) > 0 {
			all.Add(finding.RICInventory, "what "+f.manager+" still lists after a call removed it has no routes while it is unreachable; "+
				"start it, or remove it at "+f.manager+": "+describe(missing))
		}
	}
	return all
}

// keptFinding describes the items that have routes although their manager does not list them.
func keptFinding(manager string, kept []derive.Item) finding.Finding {
	last := kept[len(kept)-1]
	text := "what " + manager + " does not list keeps its routes while it is reachable, or until a call deletes it: " + describe(kept)
	remedy := "remove what is obsolete by its name, as in floe routes forget " + shellescape.Quote(last.String())
	if last.Kind == derive.SubscriptionItem { // submgr lists no other kind
		return finding.Finding{Code: finding.Advice,
			Text: text + "; an xApp may have registered such an id itself, as for control answers, and then needs it; otherwise " + remedy}
	}
	return finding.Finding{Code: finding.RICInventory, Text: text + "; " + remedy}
}

// Problems describes what an operator should know about the derived routes.
func Problems(f *derive.Facts) []string { return Findings(f).Problems() }

// Findings returns the texts of [Problems] with their codes.
func Findings(f *derive.Facts) (all finding.List) {
	var running []string
	for _, x := range f.XApps() {
		for _, in := range x.Instances {
			if in.Status == unlisted && !f.Is(xappItem(in.Endpoint()), derive.Withheld) {
				running = append(running, x.Name+" ("+in.Endpoint()+")")
			}
		}
	}
	if len(running) > 0 {
		all.Add(finding.RICInventory, "xApps that appmgr no longer lists keep their routes while they are reachable; "+
			"register them again: "+brief.List(running, brief.Usual))
	}
	var withheld []derive.Item
	for _, e := range f.Exceptions() {
		if e.State == derive.Withheld {
			withheld = append(withheld, e.Item)
		}
	}
	if len(withheld) > 0 {
		all.Add(finding.AppUnreachable, "routes are withheld from what is unlisted and unreachable, until it returns; "+
			"if it will not, run floe routes forget HOST:PORT: "+describe(withheld))
	}
	// Without a configuration, the platform's routes come from a route file, so omissions are expected.
	if omitted := f.Omitted(); len(omitted) > 0 && !f.Config().Empty() {
		all.Add(finding.Routes, "routes are left out: "+brief.Join(omitted, "; ", brief.Usual))
	}
	return all
}
