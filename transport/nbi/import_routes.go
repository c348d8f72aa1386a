package nbi

import (
	"slices"

	"floe/routing"
	"floe/routing/derive"
)

// keepUnexplained adds a manual route for each of rtmgr's records that is in effect but cannot be derived from the
// inventory.
func (f *Found) keepUnexplained(facts *derive.Facts, records []routing.Record) error {
	manual := 0
	for _, r := range effective(records) {
		senders := slices.DeleteFunc(sendersOf(&r), func(sender string) bool { return f.explained(facts, &r, sender) })
		if len(senders) == 0 {
			continue
		}
		if len(r.Senders) == 0 {
			senders = nil
		}
		c := derive.Change{Kind: derive.AddRoute, Route: &derive.Route{
			MType: r.Key.MType, SubID: r.Key.SubID, Senders: senders, ByMEID: r.ByMEID, Groups: r.Groups,
		}}
		var err error
		// Apply the manual route now. It may hide a derived entry, and later records must be checked against the
		// result.
		if facts, err = facts.Apply(c); err != nil {
			return err
		}
		f.change(c)
		manual++
	}
	f.found("%d routes that follow from none of these, to be kept as routes by hand", manual)
	return nil
}

// explained reports whether the derived table covers a record. It adds a note if the two differ.
func (f *Found) explained(facts *derive.Facts, r *routing.Record, sender string) bool {
	switch e := entryFor(facts.State().Table, r.Key, sender); {
	case e == nil:
		return false
	case reaches(e, r):
	case isRandomControlRoute(facts, r):
		f.note("%s: from now on %s", recordText(r), e)
	default:
		f.note("%s: kept as a manual route, which overrides the derived %s until delrmrroute removes it",
			recordText(r), e)
		return false
	}
	return true
}

// isRandomControlRoute reports whether a record routes control responses to a single xApp, which rtmgr picks at random.
func isRandomControlRoute(facts *derive.Facts, r *routing.Record) bool {
	to := slices.Concat(r.Groups...)
	if !facts.Config().IsControlAnswer(r.Key) || len(to) != 1 {
		return false
	}
	return slices.ContainsFunc(facts.XApps(), func(x derive.XApp) bool {
		return slices.ContainsFunc(x.Instances, func(in derive.Instance) bool { return in.Endpoint() == to[0] })
	})
}

// effective returns the records in order. It removes a sender from a record if a later record overrides that sender's
// route.
func effective(records []routing.Record) []routing.Record {
	type slot struct {
		key    routing.Key
		sender string
	}
	taken := map[slot]bool{}
	var out []routing.Record
	for _, r := range slices.Backward(records) {
		overridden := func(s string) bool { return taken[slot{r.Key, s}] || taken[slot{r.Key, ""}] }
		senders := slices.DeleteFunc(sendersOf(&r), overridden)
		for _, s := range senders {
			taken[slot{r.Key, s}] = true
		}
		if len(r.Senders) > 0 {
			r.Senders = senders
		}
		if len(senders) > 0 {
			out = append(out, r)
		}
	}
	slices.Reverse(out)
	return out
}

// sendersOf returns a copy of a record's senders. A single "" means all senders.
func sendersOf(r *routing.Record) []string {
	if len(r.Senders) == 0 {
		return []string{""}
	}
	return slices.Clone(r.Senders)
}

// noteOmitted adds a note for each route that derivation omits.
func (f *Found) noteOmitted(facts *derive.Facts) {
	for _, line := range facts.Omitted() {
		f.note("left out: %s", line)
	}
}
