package check

import (
	"cmp"
	"slices"

	"floe/scripts/suite/history"
)

// Tables checks that route table changes are atomic to readers. No linearizable read, stale read or application
// sees a mix of two tables, each version identifies one table, and versions follow real-time order.
func Tables(ops []history.Op) Verdict {
	c := tableChecker{Verdict: *newVerdict(AtomicRouteTables)}
	for _, o := range ops {
		if o.Outcome == history.OK && !o.Out.Refused {
			c.add(o)
		}
	}
	c.checkOrder()
	c.checkContents()
	c.summarize(min(c.reads, len(c.writes)), "%d reads of %d acknowledged tables", c.reads, len(c.writes))
	if len(c.writes) > 0 && c.reads == 0 {
		c.addViolation("no table was ever read")
	}
	return c.Verdict
}

type tableChecker struct {
	Verdict
	reads  int
	writes []history.Op // acknowledged loads and swaps
	seen   []history.Op // linearizable and stale reads of the table
}

func (c *tableChecker) add(o history.Op) {
	switch o.Func {
	case "load", "swap":
		c.writes = append(c.writes, o)
		return
	case "routes":
		c.seen = append(c.seen, o)
	case "stale":
		if o.Key != "routes" {
			return
		}
		c.seen = append(c.seen, o)
	case "app":
	default:
		return
	}
	c.reads++
	if o.Out.Mixed != "" {
		c.addViolation("%s saw a mix of tables: %s", describe(o), o.Out.Mixed)
	}
}

func tableOf(o history.Op) uint64 {
	if isRead(o.Func) || o.Func == "stale" {
		return o.Out.Table
	}
	return o.In.Table
}

// checkOrder checks that an operation never sees an older version than one that completed before it started. Stale
// reads are exempt.
func (c *tableChecker) checkOrder() {
	all := slices.Clone(c.writes)
	for _, o := range c.seen {
		if o.Func == "routes" {
			all = append(all, o)
		}
	}
	byEnd := slices.Clone(all)
	slices.SortFunc(byEnd, func(a, b history.Op) int { return cmp.Compare(a.End, b.End) })
	slices.SortFunc(all, func(a, b history.Op) int { return cmp.Compare(a.Start, b.Start) })
	var newest history.Op
	newest.Out = &history.Value{}
	next := 0
	for _, o := range all {
		for ; next < len(byEnd) && byEnd[next].End < o.Start; next++ {
			if byEnd[next].Out.Version > newest.Out.Version {
				newest = byEnd[next]
			}
		}
		behind := o.Out.Version < newest.Out.Version || o.Func != "routes" && o.Out.Version == newest.Out.Version
		if newest.ID != 0 && behind {
			c.addViolation("%s returned version %d, but %s had returned version %d before it started",
				describe(o), o.Out.Version, describe(newest), newest.Out.Version)
		}
	}
}

// checkContents checks that each read returns the table of the last acknowledged write at or below the read's version.
// Reads of a table whose write has an unknown outcome are skipped.
func (c *tableChecker) checkContents() {
	tableAt := map[uint64]uint64{}
	known := map[uint64]uint64{} // version of each acknowledged table
	var versions []uint64
	for _, o := range c.writes {
		if other, twice := tableAt[o.Out.Version]; twice {
			c.addViolation("version %d was assigned to tables %d and %d; see %s", o.Out.Version, other, tableOf(o), describe(o))
		}
		tableAt[o.Out.Version], known[tableOf(o)] = tableOf(o), o.Out.Version
		versions = append(versions, o.Out.Version)
	}
	slices.Sort(versions)
	for _, o := range c.seen {
		written, acknowledged := known[o.Out.Table]
		if !acknowledged {
			continue // written with an unknown outcome, or the initial table; Replay checks these
		}
		i, exact := slices.BinarySearch(versions, o.Out.Version)
		if !exact {
			i--
		}
		if i < 0 || versions[i] != written {
			c.addViolation("%s returned table %d at version %d, but that table, of version %d, was not current",
				describe(o), o.Out.Table, o.Out.Version, written)
		}
	}
}
