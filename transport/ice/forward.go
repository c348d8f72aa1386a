package ice

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"sync"

	"floe/transport/delivery"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/internal/diskfault"
)

// linkObject receives the events that other servers forward to a topic over their links.
type linkObject struct {
	service *Service
	topic   Topic
	name    string
}

// linkType implements TopicLink. forward runs inline, so that the batches of one connection are delivered in order.
var linkType = &server.Interface[*linkObject]{
	IDs: []string{"::Ice::Object", "::IceStorm::TopicLink"},
	ID:  "::IceStorm::TopicLink",
	Operations: map[string]server.Operation[*linkObject]{
		"forward": {Mode: proto.ModeNormal, Inline: true, Do: (*linkObject).forward},
	},
}

// forward delivers the events to the topic's own subscribers. If any event is malformed, none is delivered.
func (l *linkObject) forward(ctx context.Context, c *server.Call) error {
	if id, named := c.Context.Lookup(linkkey.Cluster); named && !l.service.memberOf(string(id)) {
		return objectNotExist(c.Request)
	}

	l.service.closeWhenValuesBegin(c.Request, l.name)

	origin, fromFloe := c.Context.Lookup(linkkey.Origin)
	pipelines := fromFloe && l.service.config.InOrder != nil
	if err := l.admit(ctx, c.Request, fromFloe); err != nil { // first, so that a refused message is never taken for a duplicate
		if pipelines {
			return notNow(err.Error())
		}
		return err
	}

	if fromFloe {
		// A duplicate on a new connection must not be acknowledged while the first copy is still being delivered, or the
		// next batch would overtake it.
		turn := &l.service.forwarding[crc32.ChecksumIEEE(origin)%uint32(len(l.service.forwarding))]
		turn.Lock()
		defer turn.Unlock()
	}
	numbers := l.numbers(c.Context)
	if pipelines {
		if !l.service.config.InOrder(numbers) {
			return notNow(linkkey.Gap)
		}
		c.Out = linkkey.AppendOffer(c.Out, c.SizeLimit())
	}
	return cmp.Or(l.deliverIfNew(c, numbers), checkAccepted(c.Request))
}

// admit returns the refusal of a durable topic, or else makes the reply wait for the sync.
//
// An Ice link leaves a bad disk as a publisher does, and also after a failed sync: an exception would make IceStorm discard
// the link's events for a minute. A link from a floe cluster stays, because it keeps its backlog, and a move would reorder
// the events of that cluster's other links.
func (l *linkObject) admit(ctx context.Context, r *server.Request, fromFloe bool) error {
	if t, ours := l.topic.(*delivery.Topic); ours {
		t.AdmitBatch(len(r.Encaps), burst(r))
	}
	if fromFloe {
		return l.service.withDrainAdvice(checkAccepted(r))
	}

	provisional, err := burst(r).Accepted(!r.Oneway())
	switch {
	case err != nil:
		l.service.redirectPublisher(ctx, r, err)
	case provisional:
		r.ProvisionalOrFailOver(l.service.config.RoomElsewhere)
	default: // this link works without the disk
		r.AdmitRetry()
	}
	return err
}

// withDrainAdvice adds the remedy to a refusal that this node's disk has caused. The sender's status shows the text,
// and truncates a long one, so the remedy comes first.
func (svc *Service) withDrainAdvice(refusal error) error {
	if !diskfault.Is(refusal) {
		return refusal
	}
	return fmt.Errorf("a node has a bad disk (if another has room, run `floe drain %s` in that cluster): %w", svc.config.Node, refusal)
}

// eventRun holds consecutive events of a forward request, which are delivered together.
type eventRun [256]proto.Event

var eventRuns = sync.Pool{New: func() any { return new(eventRun) }}

var noParameters = proto.AppendEmptyEncapsulation(nil, proto.Encoding11)

// deliverIfNew delivers the events of a request, unless it is a duplicate. An empty or malformed request is not recorded.
func (l *linkObject) deliverIfNew(c *server.Call, numbers proto.Context) error {
	memory := eventRuns.Get().(*eventRun)
	defer eventRuns.Put(memory)
	run := memory[:0]
	var failed error
	flush := func() {
		if len(run) > 0 && failed == nil {
			failed = l.deliverAll(run, burst(c.Request))
		}
		clear(run)
		run = run[:0]
	}
	decided, wanted := false, false
	err := proto.ForEachEvent(c.Encaps, func(e proto.Event) {
		if !decided {
			decided, wanted = true, l.isNew(numbers)
		}
		if !wanted {
			return
		}
		if len(e.Encaps) == 0 {
			e.Encaps = noParameters
		}
		run = append(run, e)
		if len(run) == len(memory) {
			flush()
		}
	})
	flush()
	return cmp.Or(err, failed)
}

func (l *linkObject) deliverAll(events []proto.Event, b *delivery.Burst) error {
	if t, ours := l.topic.(*delivery.Topic); ours {
		if delivered := t.DeliverToSink(events, b); delivered {
			return nil
		}
	}
	for i := range events {
		if err := l.deliver(&events[i], b); err != nil {
			return err
		}
	}
	return nil
}

func notNow(reason string) error {
	return &proto.UnknownError{Status: linkkey.StatusNotNow, Text: reason}
}

// numbers returns the context by which a request is recognized. A spool error may have lost the events of a durable topic,
// so each error makes all origins new, and a repeated request is then stored again.
func (l *linkObject) numbers(context proto.Context) proto.Context {
	t, ours := l.topic.(*delivery.Topic)
	if !ours || t.SpoolErrors() == 0 {
		return context
	}
	entries := map[string]string{}
	for _, key := range []string{linkkey.Origin, linkkey.Sequence, linkkey.After} {
		if value, found := context.Lookup(key); found {
			entries[key] = string(value)
		}
	}
	entries[linkkey.Origin] += fmt.Sprint("/", t.SpoolErrors())
	return proto.NewContext(entries)
}

func (l *linkObject) deliver(e *proto.Event, b *delivery.Burst) error {
	ev, err := delivery.BorrowFrom(e)
	if err != nil {
		return badEvent(err)
	}
	keepUnlessOurs(l.topic, ev)
	l.topic.Deliver(ev, b)
	ev.Release()
	return nil
}

// isNew reports false for a duplicate, which another floe cluster sends if it missed the reply to a forward request.
func (l *linkObject) isNew(numbers proto.Context) bool {
	d := l.service.config.Dedupe
	return d == nil || !d.Repeated(numbers)
}

// memberOf reports whether this node is a member of the cluster with that id. A node of another cluster may have taken
// over a member's address, and have a topic of the same name.
func (svc *Service) memberOf(clusterID string) bool {
	return svc.cluster.View().ClusterID == clusterID && (svc.config.Removed == nil || !svc.config.Removed())
}
