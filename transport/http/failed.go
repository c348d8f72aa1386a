package http

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
	"floe/transport/http/internal/setaside"
	"floe/transport/internal/failed"
)

// failedService authorizes the requests for failed events.
type failedService struct {
	replica *replica
	cluster *setaside.Cluster
}

func newFailedService(c Config, r *replica, events *eventService) *failedService {
	redeliver := func(ctx context.Context, event api.Publish) error {
		if err := events.normalize(&event); err != nil {
			return err
		}
		return events.deliverToOne(ctx, event)
	}
	checkPresent := func(ctx context.Context, event api.Publish) error {
		to, err := recipientOf(event)
		if err != nil {
			return err
		}
		if cause := c.Absence(ctx, event.Topic, to); cause != nil {
			return errorf(api.NoSubscriber, "the subscriber is absent (%v), so its events stay set aside", cause)
		}
		return nil
	}
	cluster := &setaside.Cluster{Peers: c.Peers, WireError: wireError, Local: setaside.Node{
		ID: c.Nodes.ID(), Dir: c.Failed, Orphans: c.Orphans, View: func() *fsm.View { return r.View() }, Redeliver: redeliver,
		CheckPresent: checkPresent}}
	cluster.Serve()
	return &failedService{replica: r, cluster: cluster}
}

// checkFailed returns an error unless the caller may manage a topic and perform an action on it. If the topic is unknown,
// the caller must have no grant.
func checkFailed(ctx context.Context, topic *string, a access.Action) error {
	p := permissionsIn(ctx)
	switch {
	case p == nil:
		return nil
	case topic == nil:
		return p.Deny(access.Administer, "failed events of an unknown topic")
	}
	return cmp.Or(p.Check(access.Manage, *topic), p.Check(a, *topic))
}

func (s *failedService) list(ctx context.Context, _ *fsm.View, q query) (api.FailedList, error) {
	list := s.cluster.List(ctx)
	list.Files = slices.DeleteFunc(list.Files, func(f api.FailedFile) bool {
		sameTopic := f.Topic != nil && *f.Topic == q.Get("topic")
		otherTopic := q.Has("topic") && !sameTopic
		otherReceiver := q.Has("receiver") && f.Receiver != q.Get("receiver")
		return otherTopic || otherReceiver || checkFailed(ctx, f.Topic, access.Manage) != nil ||
			isOfHiddenLink(s.replica.View(), permissionsIn(ctx), f)
	})
	for i, f := range list.Files {
		list.Files[i].ReplayWarning = replayWarning(s.replica.View(), f)
	}
	return list, nil
}

// isOfHiddenLink reports whether a file belongs to a link whose target the permissions p hide. Its path and its lines name
// that target. The other requests need the file's id, which is random, so leaving it out of the list hides it completely.
func isOfHiddenLink(v *fsm.View, p *access.Permissions, f api.FailedFile) bool {
	if p == nil || !f.Link {
		return false
	}

	if t := v.Graph.Topic(*f.Topic); t != nil {
		for _, l := range t.Links {
			if name, _ := plan.LinkName(v, l); name == f.Receiver {
				return !v.SeesTarget(p, l)
			}
		}
	}

	// A link that is gone has the name INSTANCE/TOPIC.
	if topic, wasLocal := strings.CutPrefix(f.Receiver, v.Graph.Instance()+"/"); wasLocal {
		return !p.Allows(access.See, topic)
	}
	return !p.AllowsRemote(access.See, f.Receiver)
}

// replayWarning returns the value of api.FailedFile.ReplayWarning.
func replayWarning(v *fsm.View, f api.FailedFile) string {
	if f.Topic == nil {
		return ""
	}
	maxAge := v.PolicyOf(*f.Topic).MaxAge
	if maxAge == 0 {
		return ""
	}

	text := fmt.Sprintf("topic %q has --max-age, so a replayed event that waits for %gs is dropped", *f.Topic, maxAge.Seconds())
	if f.Cause == api.CauseRemoved {
		text += "; for a removed receiver's backlog, that time counts from the publishing"
	}
	return text
}

// selection returns the events that a request names, if its caller may perform an action on them.
func (s *failedService) selection(ctx context.Context, q query, a access.Action) (setaside.Selection, error) {
	out := setaside.Selection{Node: q.Get("node"), Span: failed.Span{ID: q.Get("id")}}
	out.From, _ = strconv.ParseInt(q.Get("from"), 10, 64) // both have passed checkQuery
	out.To, _ = strconv.ParseInt(q.Get("to"), 10, 64)
	if q.Has("topic") {
		out.Topic = new(q.Get("topic"))
	}
	if _, err := s.replica.view(ctx); err != nil { // brings the caller's access up to date
		return out, err
	}
	return out, checkFailed(ctx, out.Topic, a)
}

func (s *failedService) read(ctx context.Context, r *http.Request) (api.FailedData, error) {
	selected, err := s.selection(ctx, queryOf(r), access.Subscribe)
	if err != nil {
		return api.FailedData{}, err
	}
	if permissionsIn(ctx) == nil { // somebody must be able to save a file that has damaged lines
		selected.Topic = nil
	}
	return s.cluster.Read(ctx, selected)
}

func (s *failedService) replay(ctx context.Context, r *http.Request) (api.FailedRemoved, error) {
	q := queryOf(r)
	setAuditDetail(r, "replay failed events of topic %q on node %q", q.Get("topic"), q.Get("node"))
	selected, err := s.selection(ctx, q, access.Publish)
	if err != nil {
		return api.FailedRemoved{}, err
	}
	return s.cluster.Replay(ctx, selected)
}

func (s *failedService) discard(ctx context.Context, r *http.Request) (api.FailedRemoved, error) {
	q := queryOf(r)
	setAuditDetail(r, "discard failed events of topic %q on node %q", q.Get("topic"), q.Get("node"))
	selected, err := s.selection(ctx, q, access.Manage)
	if err != nil {
		return api.FailedRemoved{}, err
	}
	return s.cluster.Discard(ctx, selected)
}

// Orphans holds the durable backlogs that were set aside. *delivery.Hub implements it.
type Orphans interface{ setaside.Orphans }
