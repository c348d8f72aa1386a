package api

import (
	"fmt"
	"strings"
)

// The states of a [Handover].
const (
	// HandoverIdle means that the node is a member, or has not learned of its removal yet.
	HandoverIdle = "idle"
	// HandoverRunning means that the node is passing its backlogs on.
	HandoverRunning = "running"
	// HandoverFinished means that the node has passed on all that it could.
	HandoverFinished = "finished"
	// HandoverSilent means that the node does not respond. The counts are from its last report, or 0 without one.
	HandoverSilent = "silent"
)

// Handover describes the backlogs of a node, which it passes to another member when it leaves or is removed. An event
// counts once for each subscriber and link that waits for it.
type Handover struct {
	Node string `json:"node"`
	// State is idle, running, finished or silent.
	State string `json:"state"`
	// Remaining counts the events that the node still has.
	Remaining int `json:"remaining"`
	// Durable counts those of them that belong to durable topics.
	Durable int `json:"durable,omitempty"`
	// Moved counts the events that the members in To have taken.
	Moved int      `json:"moved"`
	To    []string `json:"to,omitempty"`
	// Unconfirmed counts the events that a member was taking when it failed. They may be lost.
	Unconfirmed int `json:"unconfirmed,omitempty"`
	// Discarded counts the events whose subscription or link no longer existed.
	Discarded int `json:"discarded,omitempty"`
	// Reason explains why events remain after the hand-over has finished.
	Reason string `json:"reason,omitempty"`
	// Failed is true if events remain because the last attempt failed, and not because they were in flight or arrived later.
	Failed bool `json:"failed,omitempty"`
	// NoSpool is true if the node's spool is off, so that the remaining events end with its process, except for stored durable ones.
	NoSpool bool `json:"no_spool,omitempty"`
	// Unknown is true if the node may hold durable events: the cluster has a durable policy, and no report of the node.
	Unknown bool `json:"unknown,omitempty"`
}

// Warnings describes the events that a former member has not passed on.
func (h Handover) Warnings() (warnings []string) {
	if h.Unknown {
		warnings = append(warnings, fmt.Sprintf("the backlog of node %s is unknown, so it may hold durable events; "+
			"start it on its data to hand them over", h.Node))
	}
	if h.Unconfirmed > 0 {
		warnings = append(warnings, fmt.Sprintf("%s of node %s may be lost, because a member failed during the hand-over",
			Plural(h.Unconfirmed, "event"), h.Node))
	}
	if h.Discarded > 0 {
		warnings = append(warnings, fmt.Sprintf("discarded %s of node %s whose subscription or link no longer exists",
			Plural(h.Discarded, "event"), h.Node))
	}
	if h.Remaining == 0 {
		return warnings
	}
	events, fate := Plural(h.Remaining, "queued event"), "they stay in its directory, and are handed over while it runs, or delivered if it joins again"
	if h.NoSpool {
		fate = "its spool is off, so they are lost with its process"
		if h.Durable > 0 {
			fate += ", except for the durable events that it stored earlier"
		}
	}
	switch h.State {
	case HandoverFinished:
		return append(warnings, fmt.Sprintf("node %s could not hand over %s (%s); %s", h.Node, events, h.Reason, fate))
	case HandoverSilent:
		return append(warnings, fmt.Sprintf("node %s is out of the cluster and does not respond; it last reported %s; %s",
			h.Node, events, fate))
	}
	return append(warnings, fmt.Sprintf("node %s still has %s to hand over; keep it running", h.Node, events))
}

// Discarded reports the queued events that a change discarded or set aside. They are counted on all nodes just before the change,
// once for each subscriber and link.
type Discarded struct {
	Topic  string `json:"topic"`
	Events int    `json:"events"`
	// Durable is true if the topic is durable, so that the events were acknowledged as stored.
	Durable bool `json:"durable,omitempty"`
	// SetAside is true if the events are kept as failed events, because the change does not remove their receiver by name.
	SetAside bool `json:"set_aside,omitempty"`
	// Uncounted lists the nodes that may have had more.
	Uncounted []string `json:"uncounted_nodes,omitempty"`
}

// String returns a human-readable description.
func (d Discarded) String() string {
	if d.SetAside {
		return "set aside " + d.Backlog() + "; see floe failed list"
	}
	return "discarded " + d.Backlog()
}

// Backlog describes the events without saying what happens to them.
func (d Discarded) Backlog() string {
	text := fmt.Sprintf("%s of topic %q", Plural(d.Events, "queued event"), d.Topic)
	if len(d.Uncounted) > 0 {
		text += ", and any that could not be counted on " + strings.Join(d.Uncounted, ", ")
	}
	return text
}
