package model

import (
	"fmt"
	"maps"
	"strings"

	"floe/fsm"
	"floe/routing"
)

func routeKey(mtype, subID int32) string { return fmt.Sprintf("%d|%d", mtype, subID) }

func groupText(byMEID bool, groups [][]string) string {
	if byMEID {
		return "%meid"
	}
	texts := make([]string, len(groups))
	for i, g := range groups {
		texts[i] = strings.Join(g, ",")
	}
	return strings.Join(texts, ";")
}

// Lines returns the routes as "mse" records of the route table format, in no particular order.
func (m *Model) Lines() []string {
	var out []string
	for key, groups := range m.Routes {
		out = append(out, "mse|"+key+"|"+groups)
	}
	return out
}

func (m *Model) changeRoutes(blocks []fsm.RouteBlock, cond fsm.Condition) (bool, error) {
	if cond.Given && cond.Version != m.Version && (cond.Version != 0 || m.Loaded) {
		return false, nil
	}
	routes, owners, fullTable := maps.Clone(m.Routes), maps.Clone(m.Owners), false
	for _, b := range blocks {
		if b.Kind == routing.FullTable {
			clear(routes)
			fullTable = true
		}
		for i := range b.Records {
			if err := change(routes, owners, &b.Records[i]); err != nil {
				return false, err
			}
		}
	}
	firstTable := fullTable && (!m.Loaded || m.MapOnly)
	if maps.Equal(routes, m.Routes) && maps.Equal(owners, m.Owners) && !firstTable {
		return true, nil
	}
	m.MapOnly = (m.MapOnly || m.Version == 0) && len(routes) == 0 && !fullTable
	m.Routes, m.Owners, m.Version, m.Loaded = routes, owners, m.Index, true
	m.loads, m.parts = nil, nil // staged changes were based on the previous routes
	return true, nil
}

func change(routes, owners map[string]string, r *fsm.RouteRecord) error {
	if len(r.Senders) > 0 {
		return fmt.Errorf("the model does not support sender-specific routes")
	}
	switch r.Verb {
	case routing.Route:
		routes[routeKey(r.MType, r.SubID)] = groupText(r.ByMEID, r.Groups)
	case routing.Unroute:
		delete(routes, routeKey(r.MType, r.SubID))
	case routing.Assign:
		for _, meid := range r.MEIDs {
			owners[meid] = r.Owner
		}
	case routing.Release:
		for _, meid := range r.MEIDs {
			delete(owners, meid)
		}
	}
	return nil
}

// stage stores one part of a large route change, and ignores a part that arrives out of order.
func (m *Model) stage(o fsm.StageRoutes) {
	if m.loads == nil {
		m.loads, m.parts = map[uint64][]fsm.RouteBlock{}, map[uint64]int{}
	}
	if m.parts[o.Load] == o.Part {
		m.loads[o.Load] = append(m.loads[o.Load], o.Blocks...)
		m.parts[o.Load]++
	}
}

// commit applies a staged route change if all of its parts have arrived.
func (m *Model) commit(o fsm.CommitRoutes) (bool, error) {
	if m.parts[o.Load] != o.Parts {
		return false, nil
	}
	return m.changeRoutes(m.loads[o.Load], o.If)
}
