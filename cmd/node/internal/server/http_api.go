package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/cluster"
	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/topics/access"
	"floe/transport/delivery"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/native"
	"floe/transport/standing"
)

// nodesAPI implements http.Nodes, the membership operations of the HTTP API.
type nodesAPI struct{ *Node }

func (f nodesAPI) ID() string { return f.cluster.ID() }

func (f nodesAPI) Members(ctx context.Context) []api.Member {
	view := f.cluster.View()
	out := []api.Member{}
	for _, m := range f.cluster.Members(ctx) {
		out = append(out, memberValue(view, m))
	}
	return out
}

func memberValue(v *fsm.View, m cluster.MemberInfo) api.Member {
	recorded, _ := v.Member(m.ID)
	return api.Member{
		ID: m.ID, Address: m.Address, Role: m.Role, Voter: m.Voter, Version: m.Version, Draining: m.Draining,
		Addresses: recorded.Addresses,
	}
}

// Status combines this node's status with the reports of the other nodes.
func (f nodesAPI) Status(ctx context.Context) api.Status {
	var by map[string]api.NodeReport
	var failed map[string]error
	var asking sync.WaitGroup
	asked := time.Now()
	asking.Go(func() { by, failed = reportMethod.Gather(ctx, f.cluster, f.others(), peercall.None{}) })
	st := f.cluster.Status(ctx)
	asking.Wait()
	view := f.cluster.View()
	links, _ := view.Graph.Totals()
	routes := view.Routes.State()
	out := api.Status{
		ClusterID: st.ClusterID, Node: st.Node, Leader: st.Leader, Term: st.Term, AppliedIndex: st.AppliedIndex,
		Digest: st.Digest, Members: []api.Member{}, ContactAge: -1,
		Version: f.options.Version, ClusterVersion: st.Version, Instance: view.Graph.Instance(),
		Topics: view.Graph.Len(), Listeners: f.listening, Plain: f.options.plainRanges(), AllowFrom: f.options.ownLists(),
		IceAllow: f.options.access.String(), RMRAllow: f.options.messages.String(), Data: f.options.DataDir,
		UptimeSeconds: time.Since(f.started).Seconds(), Certificate: f.certificate(),
		Totals: &api.StatusTotals{Links: links, Routes: routes.Table.Len(), MEIDs: routes.MEIDs.Len()},
	}
	for _, m := range st.Members {
		out.Members = append(out.Members, memberValue(view, m))
		if m.ID == st.Node {
			out.Role = m.Role
		}
	}
	out.CommitIndex = f.cluster.Figures().CommitIndex
	if age := f.ContactAge(); age >= 0 {
		out.ContactAge = age.Seconds()
	}
	f.addReports(&out, f.clusterProblems(ctx, st), st.Members, by, failed, asked)
	return out
}

// nodesBehind implements http.Config.Behind. Its hellos also tell those nodes what they lack.
func (n *Node) nodesBehind(ctx context.Context, index uint64) (ids []string) {
	for _, m := range n.cluster.Members(ctx) {
		if m.Applied < index {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Ready returns nil if this node has caught up with a leader and does not wait for its vote, and otherwise the reason.
func (f nodesAPI) Ready() error { return f.ready() }

// ContactAge returns the time since the last contact with the leader, or -1 if there was none.
func (f nodesAPI) ContactAge() time.Duration {
	age, ever := f.cluster.LastContact()
	if !ever {
		return -1
	}
	return age
}

// Join joins another cluster through the first address that accepts the request.
func (f nodesAPI) Join(ctx context.Context, addresses []string, token, from string) error {
	if token != "" {
		f.cluster.UseJoinToken(token)
	}
	var failed error
	for _, a := range addresses {
		err := f.cluster.Join(ctx, a, from)
		switch {
		case err == nil:
			return nil
		case failed == nil:
			failed = err
		default:
			failed = fmt.Errorf("%w; %w", failed, err)
		}
	}
	return failed
}

// Leave leaves the cluster and stops the node.
func (f nodesAPI) Leave(ctx context.Context, from string) error {
	err := f.cluster.Leave(ctx, from)
	if err == nil {
		f.leftCluster()
	}
	return err
}

// Remove removes a node from the cluster. If that is this node, it also stops. With force, it gives up the events that
// a former member has stranded.
func (f nodesAPI) Remove(ctx context.Context, id string, force bool, from string) error {
	if !force && id != f.cluster.ID() {
		if err := f.handover.CheckRemove(ctx, id); err != nil {
			return &api.Error{Kind: api.InUse, Message: err.Error() + "; with --force it is removed anyway, and they stay in its directory"}
		}
	}
	departed := slices.Contains(f.cluster.View().Departed, id)
	_, err := f.cluster.Remove(ctx, id, force, from)
	wasNoMember := departed && err == nil || errors.Is(err, &cluster.Refused{Code: cluster.CodeUnknownNode})
	if force && wasNoMember {
		if dismissed := f.handover.Dismiss(ctx, id); dismissed {
			return nil
		}
	}
	if err == nil && id == f.cluster.ID() {
		f.leftCluster()
	}
	return err
}

// Transfer transfers leadership.
func (f nodesAPI) Transfer(ctx context.Context, id, from string) error {
	return f.cluster.Transfer(ctx, id, from)
}

// Drain gives up leadership, sends clients away and empties the queues. With undo, it returns the node to service.
func (f nodesAPI) Drain(ctx context.Context, undo bool, from string) error {
	f.requestDrain(ctx, !undo)
	if err := f.cluster.Drain(ctx, undo, from); err != nil || undo {
		return err
	}
	if left := f.nats.Wait(ctx); left > 0 {
		return &api.Error{Kind: api.Timeout, Message: "drained except for " + api.Plural(left, "slow NATS client")}
	}
	if left := f.hub.Drain(ctx); left > 0 {
		text := fmt.Sprintf("drained except for %s that subscribers or links have yet to take; see floe clients --sort backlog",
			api.Plural(left, "event"))
		return &api.Error{Kind: api.Timeout, Message: text}
	}
	if left := f.relay.Drain(ctx); left > 0 {
		return &api.Error{Kind: api.Timeout, Message: "drained except for " + api.Plural(left, "slow RMR application")}
	}
	return nil
}

// eventsAPI implements http.Events, which publishes and subscribes for HTTP clients.
type eventsAPI struct{ *Node }

// Publish publishes one event, waiting until the node has caught up.
func (f eventsAPI) Publish(ctx context.Context, p api.Publish) error {
	if err := standing.Await(ctx, &f.standing, standing.Event); err != nil {
		return err
	}
	m := messageOf(p)
	if p.Subject != "" {
		return eventError(f.native.PublishSubject(ctx, p.Subject, m))
	}
	return eventError(f.native.Publish(ctx, p.Topic, m))
}

// redeliver implements http.Config.Redeliver.
func (n *Node) redeliver(ctx context.Context, to delivery.Recipient, p api.Publish) error {
	if err := standing.Await(ctx, &n.standing, standing.Event); err != nil {
		return err
	}
	return eventError(n.native.Redeliver(ctx, p.Topic, to, messageOf(p)))
}

func messageOf(p api.Publish) native.Message {
	m := native.Message{Operation: p.Operation, Context: p.Context, Data: p.Data, Text: p.AsString,
		Encapsulation: p.Encapsulation}
	if p.Mode != nil {
		m.Mode = *p.Mode
	}
	return m
}

// eventError converts the errors of package native to those of the API.
func eventError(err error) error {
	var large *native.TooLarge
	var invalid *native.Invalid
	switch {
	case errors.As(err, &large):
		return &api.Error{Kind: api.TooLarge, Message: err.Error()}
	case errors.As(err, &invalid):
		return &api.Error{Kind: api.BadRequest, Message: err.Error()}
	}
	return err
}

func (f eventsAPI) Subscribe(ctx context.Context, topics []string) (http.Stream, error) {
	s, err := f.native.Subscribe(ctx, topics)
	if err != nil {
		return nil, err
	}
	return &stream{Subscriber: s}, nil
}

// Follow implements http.Patterns.
func (f eventsAPI) Follow(ctx context.Context, patterns []string, p *access.Permissions) (http.PatternStream, error) {
	s, err := f.native.Follow(ctx, patterns, p)
	if err != nil {
		return nil, eventError(err)
	}
	return &patternStream{Follower: s}, nil
}

// Keys collects the gossip encryption keys of all nodes.
func (f nodesAPI) Keys(ctx context.Context) api.Keys {
	all, silent := f.cluster.Keys(ctx)
	out := api.Keys{Keys: []api.Key{}, Silent: append([]string{}, silent...)}
	for _, k := range all {
		out.Keys = append(out.Keys, api.Key{ID: k.ID, Nodes: k.Nodes, Senders: append([]string{}, k.Senders...)})
	}
	return out
}

// ChangeKeys adds, activates or removes a gossip encryption key.
func (f nodesAPI) ChangeKeys(ctx context.Context, c api.KeyChange) error {
	switch c.Do {
	case "add":
		return f.cluster.AddKey(ctx, c.Key)
	case "use":
		return f.cluster.UseKey(ctx, c.ID)
	}
	return f.cluster.RemoveKey(ctx, c.ID)
}
