package http

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"floe/fsm"
	"floe/topics/brief"
	"floe/transport/http/api"
	"floe/transport/http/internal/diff"
	"floe/transport/http/script"
)

// Describe returns the text of v's history entry for the op applied at index. If there is no such entry, it describes
// what the op requested, in the same wording. Pass index 0 for an op that was rejected or whose outcome is unknown.
func Describe(v *fsm.View, op fsm.Op, index uint64) string {
	c, note := fsm.ChangeOf(op), ""
	if index != 0 && index <= v.Index && !c.ByNode {
		changes, complete := v.History.After(index - 1)
		if len(changes) > 0 && changes[0].Index == index {
			return changeText(newPastOwners(v), changes[0], graphChanges(v, changes[0]))
		}
		if complete {
			note = " (no effect)"
		}
	}
	if o, ok := op.(fsm.ChangeRoutes); ok {
		addRequestedRoutes(c, o)
	}
	return changeText(newPastOwners(v), c, diff.Steps(v, op)) + note
}

// addRequestedRoutes lists the routes and MEIDs that an op names as if all had changed.
func addRequestedRoutes(c *fsm.Change, o fsm.ChangeRoutes) {
	for _, b := range o.Blocks {
		for _, r := range b.Records {
			c.NMEIDs += len(r.MEIDs)
			for _, meid := range r.MEIDs[:min(len(r.MEIDs), api.ShownSteps-len(c.MEIDs))] {
				c.MEIDs = append(c.MEIDs, fsm.MEIDChange{MEID: meid, Is: r.Owner})
			}
			if len(r.MEIDs) == 0 {
				c.NRoutes++
				c.Routes = append(c.Routes, fsm.RouteChange{MType: r.MType, SubID: r.SubID})
			}
		}
	}
}

// changeText summarizes a change in one line.
func changeText(owners *pastOwners, c *fsm.Change, graph []api.Change) string {
	graph = destroysBeforeUnlinks(graph)
	var parts []string
	for _, g := range graph[:min(len(graph), api.ShownSteps)] {
		parts = append(parts, stepText(g))
	}
	if more := len(graph) - api.ShownSteps; more > 0 && c.Cut {
		parts = append(parts, fmt.Sprintf("and at least %d more", more))
	} else if more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	for _, m := range c.Servers {
		parts = append(parts, memberText(m))
	}
	if text := routesText(owners, c); text != "" {
		parts = append(parts, text)
	}
	parts = append(parts, sliceParts(c.Slice)...)
	op, lead := c.Describe()
	text := strings.Join(parts, ", ")
	if lead != "" && text != "" {
		return lead + ": " + text
	}
	return cmp.Or(lead, text, "change "+op)
}

// destroysBeforeUnlinks moves the destroys ahead of the unlinks that they cause, so that a shortened text names them.
func destroysBeforeUnlinks(graph []api.Change) []api.Change {
	first := slices.IndexFunc(graph, func(g api.Change) bool { return g.Op == "unlink" })
	if first < 0 {
		return graph
	}

	var destroys, others []api.Change
	for _, g := range graph[first:] {
		if g.Op == "destroy" {
			destroys = append(destroys, g)
		} else {
			others = append(others, g)
		}
	}
	return slices.Concat(graph[:first], destroys, others)
}

// sliceParts describes a change of the Slice definitions, which may be nil.
func sliceParts(c *fsm.SliceChange) (parts []string) {
	if c == nil {
		return nil
	}

	add := func(verb string, names []string) {
		if len(names) == 0 {
			return
		}
		text := verb + " " + strings.Join(names[:min(len(names), api.ShownSteps)], " ")
		if more := len(names) - api.ShownSteps; more > 0 {
			text += " and " + api.Plural(more, "more Slice file")
		}
		parts = append(parts, text)
	}
	namesOf := func(files []fsm.SliceFile) (names []string) {
		for _, f := range files {
			names = append(names, f.Name)
		}
		return names
	}
	add("add", c.Added)
	add("change", namesOf(c.Changed))
	add("remove", namesOf(c.Removed))

	switch {
	case len(c.Interfaces) > 0:
		parts = append(parts, fmt.Sprintf("choose the Slice interfaces %.200s", strings.Join(c.Interfaces, " ")))
	case len(c.WasInterfaces) > 0:
		parts = append(parts, "remove the choice of Slice interfaces")
	}
	return parts
}

// stepText returns a human-readable description of one graph change.
func stepText(g api.Change) string {
	from, to := script.QuoteTopic(g.From), g.To
	if g.Group != "" {
		return groupStepText(g)
	}
	switch g.Op {
	case "link":
		return fmt.Sprintf("link %s to %s with cost %d%s", from, to, g.Cost, atText(g.At))
	case "unlink":
		return fmt.Sprintf("unlink %s from %s, cost %d%s", from, to, g.Cost, atText(g.At))
	case "cost":
		if g.At != g.WasAt {
			return fmt.Sprintf("link %s to %s with cost %d%s, was %d%s", from, to, g.Cost, atText(g.At), g.Was, atText(g.WasAt))
		}
		return fmt.Sprintf("cost of %s to %s from %d to %d", from, to, g.Was, g.Cost)
	case "subscribe":
		return fmt.Sprintf("subscribe %s to %s", to, from)
	case "unsubscribe":
		return fmt.Sprintf("unsubscribe %s from %s", to, from)
	}
	return g.Op + " " + from
}

func atText(address string) string {
	if address == "" {
		return ""
	}
	return fmt.Sprintf(" at %q", address)
}

func groupStepText(g api.Change) string {
	topic := script.QuoteTopic(g.From)
	switch {
	case g.Op == "unsubscribe":
		return fmt.Sprintf("remove group %s from %s", g.Group, topic)
	case g.Op == "prefetch":
		return fmt.Sprintf("prefetch of group %s of %s from %d to %d", g.Group, topic, g.Was, g.Prefetch)
	case g.Prefetch != 0:
		return fmt.Sprintf("add group %s to %s with prefetch %d", g.Group, topic, g.Prefetch)
	}
	return fmt.Sprintf("add group %s to %s", g.Group, topic)
}

func memberText(m fsm.ServerChange) string {
	switch {
	case m.Is == "":
		return fmt.Sprintf("node %s is no longer a member", m.ID)
	case m.Was == "":
		return fmt.Sprintf("node %s joined as %s", m.ID, m.Is)
	}
	return fmt.Sprintf("node %s is now %s (was %s)", m.ID, m.Is, m.Was)
}

// routesText returns the number of changed routes and MEIDs, and names the first few.
func routesText(owners *pastOwners, c *fsm.Change) string {
	var routes, meids []string
	for i := range min(len(c.Routes), api.ShownSteps) {
		routes = append(routes, c.Routes[i].Key().String())
	}
	for _, m := range c.MEIDs[:min(len(c.MEIDs), api.ShownSteps)] {
		meids = append(meids, meidText(owners, c.Index, m))
	}
	var parts []string
	for _, text := range []string{changedText(c.NRoutes, "route", routes), changedText(c.NMEIDs, "MEID", meids)} {
		if text != "" {
			parts = append(parts, text)
		}
	}
	return strings.Join(parts, ", ")
}

// meidText describes the change of one MEID at index, which is 0 for a change that was only requested.
func meidText(owners *pastOwners, index uint64, m fsm.MEIDChange) string {
	kept := ""
	if !m.Derived && index != 0 {
		kept = owners.at(index, m.MEID)
	}
	switch {
	case m.Is == "" && kept == "":
		return m.MEID + " deleted"
	case m.Is == "":
		return fmt.Sprintf("%s deleted (e2mgr kept it at %s)", m.MEID, kept)
	case kept == "" || kept == m.Is:
		return m.MEID + " now at " + m.Is
	}
	return fmt.Sprintf("%s set to %s (e2mgr kept it at %s)", m.MEID, m.Is, kept)
}

// changedText returns "n things changed", followed by the names in shown. It returns "" if n is 0.
func changedText(n int, thing string, shown []string) string {
	if n == 0 {
		return ""
	}
	text := api.Plural(n, thing) + " changed"
	if len(shown) == 0 {
		return text
	}
	return text + ": " + strings.Join(shown, ", ") + brief.More(n-len(shown))
}
