package apply

import (
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/topics/access"
	"floe/transport/http/api"
)

// parseRoutes joins the route files into one update. The file with the full table comes first, so that the table does
// not replace the deltas of other files.
func (d *desired) parseRoutes(o routing.Options) (u routing.Update, warnings []string, err error) {
	var table *inputFile
	for _, f := range d.routeFiles {
		parsed := routing.Parse(f.text, o)
		if err := parsed.Err(); err != nil {
			return u, nil, f.wrap(d.wireError(err))
		}
		for _, finding := range parsed.Findings {
			warnings = append(warnings, f.prefix()+findingText(finding))
		}
		switch blocks := parsed.Update.Blocks; {
		case !hasBlock(parsed.Update, routing.FullTable):
			u.Blocks = append(u.Blocks, blocks...)
		case table != nil:
			return u, nil, errorf(api.BadRequest, "%s and %s both have a full table (newrt); use updatert in one", table.name, f.name)
		default:
			table, u.Blocks = f, append(blocks, u.Blocks...)
		}
	}
	return u, warnings, nil
}

func hasBlock(u routing.Update, kind routing.Kind) bool {
	return slices.ContainsFunc(u.Blocks, func(b routing.Block) bool { return b.Kind == kind })
}

// planRoutes plans one atomic change for all route files.
func (p *applyPlan) planRoutes(d *desired, routeOptions func(*fsm.View) routing.Options) error {
	if len(d.routeFiles) == 0 {
		return nil
	}
	if p.permissions != nil {
		return p.permissions.Deny(access.Administer, "routes")
	}
	options := routeOptions(p.all)
	options.Topic = func(name string) bool {
		p.routesFirst = p.routesFirst || p.destroyed[name] // so that the destroy is refused
		return d.named[name] || p.all.Graph.ID(name) != 0
	}
	u, warnings, err := d.parseRoutes(options)
	if err != nil {
		return err
	}
	p.out.Warnings = append(p.out.Warnings, warnings...)
	if overridden := OverriddenWarning(p.all, u); overridden != "" {
		p.out.Warnings = append(p.out.Warnings, overridden)
	}
	for name := range p.destroyed {
		_, routed := p.all.Routes.Loaded.Table.RouteToTopic(name)
		p.routesFirst = p.routesFirst || routed
	}
	if p.req.Prune && hasBlock(u, routing.MapUpdate) {
		if gone := unnamedMEIDs(p.all.Routes.Loaded.MEIDs, u); len(gone) > 0 && p.prunes(kindMEIDs, "") {
			release := routing.Record{Verb: routing.Release, MEIDs: gone}
			u.Blocks = slices.Insert(u.Blocks, 0, routing.Block{Kind: routing.MapUpdate, Records: []routing.Record{release}})
		}
	}
	// The export of a cluster without routes must not load a first, empty table: applications would drop their own.
	first := slices.IndexFunc(u.Blocks, func(b routing.Block) bool { return b.Kind != routing.MapUpdate })
	if first >= 0 && len(u.Blocks[first].Records) == 0 && p.all.Routes.Loaded.Table.Len() == 0 {
		u.Blocks = slices.Delete(u.Blocks, first, first+1)
	}
	if p.req.Prune && first >= 0 && leavesRoutes(p.all.Routes.Loaded, u) {
		p.warn("the files have no full table (newrt), so the loaded routes that they omit stay; " +
			"change updatert to newrt to remove them, or let floe export write them")
	}
	p.routes = &fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(u)}
	return nil
}

// leavesRoutes reports whether u keeps loaded routes that it does not contain.
func leavesRoutes(loaded routing.State, u routing.Update) bool {
	if hasBlock(u, routing.FullTable) {
		return false
	}
	merged, _, err := loaded.Apply(u)
	if err != nil {
		return false // the change itself is refused
	}
	alone, _, err := routing.State{}.Apply(u)
	return err == nil && merged.Table.Len() > alone.Table.Len()
}

// unnamedMEIDs returns the sorted MEIDs of current that no record of u names.
func unnamedMEIDs(current *routing.MEIDMap, u routing.Update) (unnamed []string) {
	named := map[string]bool{}
	for _, b := range u.Blocks {
		for i := range b.Records {
			for _, meid := range b.Records[i].MEIDs {
				named[meid] = true
			}
		}
	}
	for meid := range current.All() {
		if !named[meid] {
			unnamed = append(unnamed, meid)
		}
	}
	slices.Sort(unnamed)
	return unnamed
}
