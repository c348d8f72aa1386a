package http

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"floe/fsm"
	"floe/routing/derive"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
	"floe/transport/http/internal/diff"
	"floe/transport/http/internal/imported"
	"floe/transport/ice/proto"
)

// partLimit is the approximate size in bytes of each log entry of an import: half the maximum command size.
const partLimit = fsm.MaxCommand / 2

// importService imports the state of IceStorm and of rtmgr.
type importService struct {
	replica        *replica
	readOldManager func(now *derive.Facts, texts []string) (OldManager, error)
	export         func(ctx context.Context, v *fsm.View, manager, publish string) (api.IceStormExport, error)
}

// iceStorm adds an IceStorm's topics, links and subscribers to the graph.
func (s *importService) iceStorm(ctx context.Context, r *http.Request, req api.ImportIceStorm) (api.Imported, error) {
	for range apply.Attempts {
		done, err := s.iceStormOnce(ctx, r, &req)
		if !apply.IsConflict(err) || done.Index > 0 { // no retry once a part has been applied
			return done, err
		}
	}
	return api.Imported{}, errorf(api.Changed, "the graph kept changing concurrently; nothing was changed, try again")
}

func (s *importService) iceStormOnce(ctx context.Context, r *http.Request, req *api.ImportIceStorm) (api.Imported, error) {
	v, err := s.replica.Read(ctx)
	if err != nil {
		return api.Imported{}, err
	}
	p := &importPlan{view: v, created: map[string]bool{}, result: api.Imported{Kept: []string{}, Applied: !req.Check}}
	p.owner = accessOf(r).Client.Name
	p.byAdmin = accessOf(r).Client.Admin
	if err := p.compare(req); err != nil {
		return api.Imported{}, err
	}
	parts, err := p.parts()
	if err != nil {
		return api.Imported{}, err
	}
	p.result.Changes, p.result.Parts = diff.Steps(v, p.ops...), len(parts)
	p.result.Warnings = new(imported.Keeper).MissingGrants(ctx, v, p.ops)
	if req.Check {
		p.result.Index = v.Index
		return p.result, nil
	}
	if len(parts) > 1 && !req.Parts {
		return api.Imported{}, errorf(api.TooLarge, "the import takes %d log entries and would not be atomic: nothing was changed. "+
			"--parts allows it; repeat the import if it is interrupted", len(parts))
	}
	for i, part := range parts {
		result, err := s.replica.propose(ctx, r, part)
		if err != nil && i > 0 {
			return p.result, fmt.Errorf("part %d of %d, after the earlier parts were applied: %w", i+1, len(parts), err)
		}
		if err != nil {
			return api.Imported{}, err
		}
		p.result.Index = result.Index
	}
	p.result.Index = max(p.result.Index, v.Index)
	return p.result, nil
}

// OldManager holds the state imported from rtmgr, as changes to the RIC inventory from which routes are derived.
type OldManager struct {
	Changes []derive.Change
	// Facts and Notes are human-readable: Facts lists what was found, and Notes what cannot be imported unchanged.
	Facts, Notes []string
}

// routeManager imports rtmgr's state.
func (s *importService) routeManager(ctx context.Context, r *http.Request, req api.ImportRouteManager) (api.RoutesImported, error) {
	v, err := s.replica.Read(ctx)
	if err != nil {
		return api.RoutesImported{}, err
	}
	found, err := s.readOldManager(v.Routes.Facts, req.Texts)
	if err != nil {
		return api.RoutesImported{}, errorf(api.BadRequest, "%v", err)
	}
	was := v.Routes.Facts.State()
	facts, changes, err := v.Routes.Facts.ApplyAll(found.Changes)
	if err != nil {
		return api.RoutesImported{}, &fsm.Refusal{Kind: fsm.ErrRoutes, Detail: err.Error()}
	}
	next := facts.State()
	imported := api.RoutesImported{
		Facts: nonNil(found.Facts), Notes: nonNil(found.Notes),
		Removed: diff.Records(was, next, changes), Added: diff.Records(next, was, changes),
		Changed: facts != v.Routes.Facts, Version: v.Routes.Version, Applied: !req.Check,
	}
	if req.Check || !imported.Changed {
		return imported, nil
	}
	result, err := s.replica.propose(ctx, r, fsm.ChangeFacts{Changes: found.Changes})
	imported.Version = result.Version
	return imported, err
}

// PlanImport returns the log entries that add an IceStorm's topics, links and subscribers to v.
func PlanImport(v *fsm.View, held *api.ImportIceStorm) ([]fsm.Batch, error) {
	p := &importPlan{view: v, created: map[string]bool{}}
	if err := p.compare(held); err != nil {
		return nil, err
	}
	return p.parts()
}

// importPlan computes the ops that add an IceStorm's contents to the current graph.
type importPlan struct {
	view    *fsm.View
	created map[string]bool // topics that the plan creates
	owner   string          // of the subscriptions
	byAdmin bool            // the owner has the role cluster
	ops     []fsm.Op
	result  api.Imported
}

func (p *importPlan) compare(req *api.ImportIceStorm) error {
	if own := p.view.Graph.Instance(); req.Instance != own {
		return errorf(api.BadRequest, "the IceStorm's instance is %q, this cluster's is %q, and clients use that name: "+
			"import into a cluster bootstrapped with --ice-instance %s", req.Instance, own, shellescape.Quote(req.Instance))
	}
	for _, name := range req.Topics {
		if err := topics.CheckName(name); err != nil {
			return err
		}
		if err := p.view.CheckNotReserved(name); err != nil {
			return err
		}
		if p.view.Graph.ID(name) == 0 && !p.created[name] {
			p.created[name] = true
			if p.view.Graph.Len()+len(p.created) > topics.MaxTopics {
				return apply.ErrTooManyTopics
			}
			p.ops = append(p.ops, fsm.CreateTopic{Name: name})
		}
	}
	seen := map[string]bool{}
	for i := range req.Receivers {
		if err := p.receiver(&req.Receivers[i], seen); err != nil {
			return err
		}
	}
	return nil
}

func (p *importPlan) keep(format string, args ...any) {
	p.result.Kept = append(p.result.Kept, fmt.Sprintf(format, args...))
}

// receiver plans a link or a subscription, unless the topic already has a receiver with that identity.
func (p *importPlan) receiver(r *api.ImportReceiver, seen map[string]bool) error {
	d := proto.NewDecoder(r.Proxy, proto.Encoding11)
	proxy := d.Proxy()
	if d.Err() != nil || d.Left() > 0 || proxy.IsNull() {
		return errorf(api.BadRequest, "a receiver of topic %q has no valid proxy in encoding 1.1", r.Topic)
	}
	if p.view.Graph.ID(r.Topic) == 0 && !p.created[r.Topic] {
		return noTopic(r.Topic)
	}
	key := strconv.Quote(r.Topic) + proxy.Identity.String()
	if seen[key] {
		return errorf(api.BadRequest, "topic %q lists receiver %q twice", r.Topic, proxy.Identity.String())
	}
	seen[key] = true
	if p.alreadyPresent(r, &proxy) {
		return nil
	}
	if r.Link {
		return p.link(r, &proxy)
	}
	sub := topics.Subscription{Identity: topics.Identity(proxy.Identity), Proxy: r.Proxy,
		QoS: qosSettings(r.QoS), Owner: p.owner, ByAdmin: p.byAdmin}
	p.ops = append(p.ops, fsm.Subscribe{Topic: r.Topic, Subscription: sub})
	return nil
}

// qosSettings converts a QoS map to the sorted list that the graph stores.
func qosSettings(qos map[string]string) []topics.Setting {
	var out []topics.Setting
	for _, k := range slices.Sorted(maps.Keys(qos)) {
		out = append(out, topics.Setting{Key: k, Value: qos[k]})
	}
	return out
}

// alreadyPresent reports whether r's topic has a receiver with the proxy's identity. If that receiver differs from
// the imported one, the difference is added to the result.
func (p *importPlan) alreadyPresent(r *api.ImportReceiver, proxy *proto.Proxy) bool {
	id := topics.Identity(proxy.Identity)
	text := proxy.Identity.String()
	if l := p.view.Graph.FindLink(r.Topic, id); l != nil {
		switch {
		case !r.Link:
			p.keep("topic %q has a link to %q, which subscribes in the IceStorm", r.Topic, text)
		case l.Remote == nil && r.Remote:
			p.keep("the link from %q to %q stays in this cluster, but leads to %q in the IceStorm",
				r.Topic, topics.TopicName(id), proxy.String())
		case l.Cost != r.Cost:
			to, _ := LinkName(p.view, *l)
			p.keep("the link from %q to %q has cost %d here and %d in the IceStorm", r.Topic, to, l.Cost, r.Cost)
		}
		return true
	}
	s := p.view.Graph.FindSubscription(r.Topic, id)
	if s == nil {
		return false
	}
	switch {
	case s.Group != "":
		p.keep("%q is a queue group of topic %q here, so the IceStorm's receiver is left out", text, r.Topic)
	case r.Link:
		p.keep("%q subscribes to topic %q, which has a link to it in the IceStorm", text, r.Topic)
	case string(s.Proxy) != string(r.Proxy):
		p.keep("subscriber %q of topic %q is at %q here and at %q in the IceStorm",
			text, r.Topic, proxyText(s.Proxy), proxy.String())
	case !slices.Equal(s.QoS, qosSettings(r.QoS)):
		p.keep("subscriber %q of topic %q has different QoS settings here", text, r.Topic)
	}
	return true
}

// link plans a link. The target is a local topic if it has this cluster's instance name and is not marked as remote.
func (p *importPlan) link(r *api.ImportReceiver, proxy *proto.Proxy) error {
	op := fsm.Link{From: r.Topic, Cost: r.Cost}
	name, isTopic := strings.CutPrefix(proxy.Identity.Name, "topic.")
	if isTopic && !r.Remote && proxy.Identity.Category == p.view.Graph.Instance() {
		if p.view.Graph.ID(name) == 0 && !p.created[name] {
			return noTopic(name)
		}
		op.To = name
	} else {
		op.Remote = &topics.Remote{Identity: topics.Identity(proxy.Identity), Proxy: r.Proxy}
	}
	p.ops = append(p.ops, op)
	return nil
}

// parts splits the ops into batches that each fit in a log entry.
func (p *importPlan) parts() ([]fsm.Batch, error) {
	var parts []fsm.Batch
	size := partLimit
	for _, op := range p.ops {
		b, err := fsm.Command{Op: op}.Encode()
		if err != nil {
			return nil, err
		}
		size += len(b)
		if size > partLimit {
			parts, size = append(parts, fsm.Batch{}), len(b)
		}
		last := &parts[len(parts)-1]
		last.Ops = append(last.Ops, op)
	}
	return parts, nil
}
