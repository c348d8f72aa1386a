package setaside

import (
	"context"
	"errors"
	"fmt"

	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/internal/failed"
)

// Orphans holds the backlogs of removed receivers. *delivery.Hub implements it and documents the methods.
// Clients see each like a file of unknown length.
type Orphans interface {
	Orphans(ctx context.Context) ([]delivery.Orphan, error)
	Orphan(id string) (delivery.Orphan, bool)
	ReadOrphan(ctx context.Context, id string, position int64, maxBytes int) (lines []byte, last bool, err error)
	ReplayOrphan(id string) (events int, err error)
	DiscardOrphan(id string) (events int, err error)
}

// unknownLength is the api.FailedFile.To of an orphan. JavaScript can still represent it.
const unknownLength = 1<<53 - 1

// addressOf returns an event without content that names the receiver of an orphan.
func addressOf(o delivery.Orphan) api.Publish {
	identity := proto.Identity(o.To.Identity).String()
	if o.To.Link {
		return api.Publish{Topic: o.Topic, Link: &identity}
	}
	return api.Publish{Topic: o.Topic, Subscriber: &identity}
}

func (n *Node) describeOrphan(o delivery.Orphan) api.FailedFile {
	out := api.FailedFile{Node: n.ID, Topic: &o.Topic, Link: o.To.Link, Cause: api.CauseRemoved, Events: o.Events,
		ID: o.ID, To: unknownLength}
	to := addressOf(o)
	n.nameReceiver(&out, address{Topic: &o.Topic, Subscriber: to.Subscriber, Link: to.Link})
	return out
}

func (n *Node) readOrphan(ctx context.Context, s Selection, o delivery.Orphan) (api.FailedData, error) {
	if !s.covers(&o.Topic) {
		return api.FailedData{}, errOtherTopic
	}
	lines, last, err := n.Orphans.ReadOrphan(ctx, o.ID, s.From, readBytes/2) // lines are longer than their events
	return api.FailedData{Data: lines, Last: last}, err
}

// removeOrphan checks a selection, which must have all of the orphan, and calls remove.
func removeOrphan(s Selection, o delivery.Orphan, remove func() (int, error)) (api.FailedRemoved, error) {
	switch {
	case !s.covers(&o.Topic):
		return api.FailedRemoved{}, errOtherTopic
	case s.To != unknownLength:
		return api.FailedRemoved{}, failed.ErrGone
	}

	events, err := remove()
	if errors.Is(err, delivery.ErrHandingOver) {
		err = &api.Error{Kind: api.InUse, Message: err.Error() + "; try again when it has finished"}
	}
	return api.FailedRemoved{Events: events}, err
}

func (n *Node) replayOrphan(ctx context.Context, o delivery.Orphan) (events int, err error) {
	to := addressOf(o)
	if n.View().Graph.Topic(o.Topic) == nil {
		return 0, &api.Error{Kind: api.NoSuchTopic, Message: fmt.Sprintf("topic %q does not exist", o.Topic)}
	}
	if err := (&replayStep{Node: n}).checkReceiver(ctx, to); err != nil {
		return 0, err
	}

	events, err = n.Orphans.ReplayOrphan(o.ID)
	switch {
	case errors.Is(err, delivery.ErrReceiverGone):
		return 0, NoReceiver(to, o.To)
	case errors.Is(err, delivery.ErrNotDurable):
		return 0, &api.Error{Kind: api.NoSuchPolicy, Message: err.Error() + "; subscribe it with a tcp or ssl endpoint"}
	}
	return events, err
}
