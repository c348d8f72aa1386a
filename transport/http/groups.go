package http

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/clients"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
)

// groupService serves the durable queue groups.
type groupService struct {
	replica *replica
	planner *planner
	clients Clients
	workers func(topic, group string) int
}

func (s *groupService) list(ctx context.Context, v *fsm.View, q query) (api.Groups, error) {
	names := slices.Clone(q.Values["topic"])
	for _, name := range names {
		if v.Graph.ID(name) == 0 {
			return api.Groups{}, noTopic(name)
		}
	}
	if names == nil {
		for t := range v.Graph.WithReceivers() {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	counters, missing, err := s.counters(ctx, names)
	if err != nil {
		return api.Groups{}, err
	}
	out := api.Groups{Groups: []api.Group{}, Missing: missing}
	for _, topic := range names {
		for _, name := range slices.Sorted(slices.Values(v.Graph.Topic(topic).Groups())) {
			group := v.Graph.FindSubscription(topic, topics.GroupIdentity(name))
			c := counters[clients.ID{Kind: clients.Group, Number: group.Serial}.String()]
			out.Groups = append(out.Groups, api.Group{Topic: topic, Name: name, Prefetch: group.Prefetch,
				Workers: s.workers(topic, name), Backlog: c.Backlog, OldestSeconds: c.OldestSeconds})
		}
	}
	return out, nil
}

// counters returns the sums of all nodes for at least the groups of the named topics, by client id.
func (s *groupService) counters(ctx context.Context, names []string) (map[string]api.Client, []api.MissingNode, error) {
	byID, missing := map[string]api.Client{}, []api.MissingNode{}
	if len(names) == 0 {
		return byID, missing, nil
	}
	q := ClientQuery{Permissions: permissionsIn(ctx), Protocols: []string{string(clients.Group)}, Limit: maxClients}
	if len(names) == 1 {
		q.Match = string(subject.Append(nil, names[0]))
	}
	for {
		page, err := s.clients.List(ctx, q)
		if err != nil {
			return nil, nil, err
		}
		for _, c := range page.Clients {
			byID[c.ID] = c
		}
		for _, m := range page.Missing {
			if !slices.ContainsFunc(missing, func(known api.MissingNode) bool { return known.Node == m.Node }) {
				missing = append(missing, m)
			}
		}
		if page.Next == "" {
			return byID, missing, nil
		}
		q.After = page.Next
	}
}

// addOp returns the op for a request, and the state that it is meant for.
func (s *groupService) addOp(ctx context.Context, req api.NewGroup) (fsm.Op, *fsm.View, error) {
	if req.Prefetch == nil {
		return fsm.AddGroup{Topic: req.Topic, Name: req.Name}, s.replica.View(), nil
	}
	op := fsm.SetGroup{Topic: req.Topic, Name: req.Name, Prefetch: *req.Prefetch}
	if err := op.Check(); err != nil {
		return nil, nil, err
	}
	v, err := s.replica.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	return op.For(v), v, nil
}

func (s *groupService) planAdd(ctx context.Context, _ *http.Request, req api.NewGroup) (api.Plan, error) {
	op, _, err := s.addOp(ctx, req)
	if err != nil {
		return api.Plan{}, err
	}
	out, err := s.planner.preview(ctx, op)
	return out, apply.ExplainGroupPattern(err, req.Topic)
}

func (s *groupService) add(ctx context.Context, r *http.Request, req api.NewGroup) (api.Done, error) {
	op, before, err := s.addOp(ctx, req)
	if err != nil {
		return api.Done{}, err
	}
	result, err := s.replica.propose(ctx, r, op)
	if err != nil {
		return api.Done{}, apply.ExplainGroupPattern(err, req.Topic)
	}
	if result.Count == 0 {
		return api.Done{Message: fmt.Sprintf("topic %q already has group %q", req.Topic, req.Name)}, nil
	}
	message := fmt.Sprintf("added group %q to topic %q", req.Name, req.Topic)
	if req.Prefetch != nil && before.Graph.HasGroup(req.Topic, req.Name) {
		message = fmt.Sprintf("set the prefetch of group %q of topic %q to %d", req.Name, req.Topic, *req.Prefetch)
	}
	return api.Done{Message: message}, nil
}

// removeOp refuses a missing topic or group without a change to the log.
func (s *groupService) removeOp(ctx context.Context, r *http.Request) (fsm.DropGroup, error) {
	op := fsm.DropGroup{Topic: queryOf(r).Get("topic"), Name: queryOf(r).Get("name")}
	v, err := s.replica.Read(ctx)
	switch {
	case err != nil:
		return op, err
	case v.Graph.ID(op.Topic) == 0:
		return op, noTopic(op.Topic)
	case !v.Graph.HasGroup(op.Topic, op.Name):
		return op, &fsm.Refusal{Kind: fsm.ErrNoGroup, Name: fmt.Sprintf("%.300s", op.Name)}
	}
	return op, nil
}

func (s *groupService) remove(ctx context.Context, r *http.Request) (api.Removed, error) {
	op, err := s.removeOp(ctx, r)
	if err != nil {
		return api.Removed{}, err
	}
	removed := s.planner.removed(ctx, op)
	result, err := s.replica.propose(ctx, r, op)
	removed.Removed = result.Count
	return removed, err
}
