// Package inventory decides what the lists of the RIC's managers, and probes of its applications, mean for the items of
// the RIC inventory. It does no I/O and reads no clock. The rule is the function next, which ../../DESIGN.md gives as a
// table. A [Tracker] collects the evidence for it.
package inventory

import (
	"time"

	"floe/routing/derive"
)

// Record is the state of one item; see [derive.Exception].
type Record struct {
	State derive.ItemState
	Since int64
}

// Items is one part of the inventory. It omits absent items.
type Items map[derive.Item]Record

// List is a manager's response.
type List map[derive.Item]bool

// Reach is the result of probing an application.
type Reach int

// The results of a probe.
const (
	NotProbed Reach = iota // or the probe did not finish
	Up
	Down
)

// listing is what a manager's lists have established about an item.
type listing int

const (
	undecided listing = iota
	listed
	unlisted
	replaced // its RAN or subscription id is no longer the endpoint's
	upheld   // listed for too long to be older than a call, and running
)

// evidence is all that the rule knows about an item.
type evidence struct {
	listing      listing
	reach        Reach
	now          time.Time
	expire       time.Duration
	presentSince time.Time
}

// next returns an item's next record.
func next(kind derive.ItemKind, r Record, e evidence) Record {
	active, absent := Record{State: derive.Active}, Record{}
	// Since is by the wall clock, so a stop of the cluster or a jump can shorten the wait. That loses nothing: such an item
	// has no route, its manager has just omitted it, and it is added again once it is listed.
	watched := min(e.now.Sub(time.Unix(0, r.Since)), e.now.Sub(e.presentSince))
	expired := e.listing == unlisted && r.Since != 0 && watched >= e.expire
	if e.listing == replaced {
		return absent
	}
	if e.listing == upheld {
		return active
	}
	switch r.State {
	case derive.Absent:
		if e.listing == listed {
			return active
		}
	case derive.Active, derive.Merged:
		switch {
		case e.listing == listed:
			return active
		case e.listing == unlisted && e.reach == Down:
			return Record{derive.Withheld, e.now.UnixNano()}
		}
	case derive.Withheld:
		switch {
		case e.listing == listed || e.reach == Up:
			return active
		case expired && e.reach == Down:
			return absent
		}
	case derive.Orphaned:
		switch {
		case expired:
			return absent
		case e.listing == listed:
			r.Since = 0
		case e.listing == unlisted && r.Since == 0:
			r.Since = e.now.UnixNano()
		}
	case derive.Removed:
		switch {
		case e.listing == unlisted:
			return absent
		case e.listing == listed && e.reach == Up && kind == derive.XAppItem:
			// appmgr updates its list before it calls, and its calls can be late or lost. So this is a new registration.
			return active
		}
	}
	return r
}
