package delivery

import (
	"errors"

	"floe/fsm"
	"floe/topics"
)

// Causes of a [Discard].
var (
	ErrTopicGone    = errors.New("the topic was destroyed")
	ErrReceiverGone = errors.New("the subscription or link was removed")
	ErrOtherCluster = errors.New("this node now belongs to another cluster")
)

// Discard describes a backlog that was dropped together with its subscriber or link.
type Discard struct {
	Topic    string
	TopicID  topics.ID
	Serial   uint64
	Link     bool
	Receiver string
	// Events counts the waiting events and those in flight.
	Events int
	// Cause is or wraps ErrTopicGone, ErrReceiverGone, ErrOtherCluster, or the failure for which this node removed the receiver.
	Cause error
	// Durable is set if the events were acknowledged under a durable policy.
	Durable bool
}

// lineageOf identifies the cluster whose ids a backlog refers to. The clusters that were bootstrapped from one backup have
// the same ids, so a node keeps its backlogs when it moves between them.
func lineageOf(v *fsm.View) string {
	if v.Restoration.Key != "" {
		return v.FromBackup
	}
	return v.ClusterID
}

// goneFrom returns why a view lacks the receiver, or nil if that proves nothing. A node that restarts while it
// joins has an empty view, and one that restarts after a crash may have a view from before the receiver was created.
func (o *savedOwner) goneFrom(v *fsm.View) error {
	caughtUp := v.Graph.Serial() >= o.Serial || o.Index > 0 && v.Index >= o.Index
	switch {
	case lineageOf(v) != o.Cluster && v.ClusterID != "":
		return ErrOtherCluster
	case lineageOf(v) != o.Cluster || !caughtUp:
		return nil
	case v.Graph.ByID(o.Topic) == nil:
		return ErrTopicGone
	}
	return ErrReceiverGone
}

// discard reports a dropped backlog.
func (h *Hub) discard(o *savedOwner, events int, cause error) {
	if events == 0 {
		return
	}
	whose := o.describe()
	d := Discard{whose.Topic, o.Topic, o.Serial, o.Link, whose.Name, events, cause, o.Durable}
	if h.config.Discarded != nil {
		h.config.Discarded(d)
	}
	h.discards.add(d)
}

// discardUnqueued is discard for events that no receiver has counted. h.mu must be held.
func (h *Hub) discardUnqueued(o *savedOwner, events int, cause error) {
	h.gone.Offered += uint64(events)
	h.gone.Dropped[Removed] += uint64(events)
	h.discard(o, events, cause)
}
