package http

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"floe/fsm"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/internal/auth"
)

// Clients gives access to the clients of all nodes and protocols. It needs no leader. Its errors are *api.Error and
// *access.Denial values.
type Clients interface {
	List(ctx context.Context, q ClientQuery) (api.Clients, error)
	// CountSubscribers counts the subscribers of the named topics, or if none is named, of all topics that have any.
	CountSubscribers(ctx context.Context, topics []string) api.SubscriberCounts
	// Disconnect closes a client's connection if p permits that, and describes the client.
	Disconnect(ctx context.Context, id string, p *access.Permissions) (api.Client, error)
}

// ClientQuery selects a page of clients. Filters that are empty select all.
type ClientQuery struct {
	// Permissions are the caller's permissions.
	Permissions *access.Permissions
	// Match selects the clients with a subscription that overlaps this valid subject or pattern.
	Match string
	// Suspended makes Match apply to the suspended subscriptions instead.
	Suspended bool
	Protocols []string
	Node, ID  string
	// ByBacklog puts the largest backlogs first. Otherwise the clients are sorted by id.
	ByBacklog bool
	// After is the Next of the previous page.
	After string
	Limit int
	// Rates requests the rates, which may take half a second to measure.
	Rates bool
}

// The default and the largest number of clients on a page.
const (
	defaultClients = 100
	maxClients     = 1000
)

var (
	aPattern  = param{schema: "string", expected: "a pattern such as orders.* or plant.>", valid: subject.ValidPattern}
	aPageSize = param{schema: "integer", expected: fmt.Sprint("an integer from 1 to ", maxClients),
		valid: upTo(maxClients, strconv.Atoi)}
	aProtocol = oneOf("nats", "http", "ice", "rmr", "group")
)

// clientService lists and disconnects clients.
type clientService struct {
	replica *replica
	clients Clients
}

func (s *clientService) list(ctx context.Context, r *http.Request) (api.Clients, error) {
	q := queryOf(r)
	match := q.Get("match")
	if q.Has("topic") {
		if q.Has("match") {
			return api.Clients{}, errTopicAndMatch
		}
		match = string(subject.Append(nil, q.Get("topic")))
	}
	return s.clients.List(ctx, ClientQuery{
		Permissions: permissionsIn(ctx), Match: match, Protocols: q.Values["protocol"], Node: q.Get("node"),
		ID: q.Get("id"), ByBacklog: q.Get("sort") == "backlog", After: q.Get("after"),
		Limit: q.count("limit", defaultClients), Rates: !q.Has("rates") || q.flag("rates"),
	})
}

func (s *clientService) countSubscribers(ctx context.Context, r *http.Request) (api.SubscriberCounts, error) {
	names := queryOf(r).Values["topic"]
	for _, name := range names {
		if err := s.replica.checkTopic(ctx, name); err != nil {
			return api.SubscriberCounts{}, err
		}
	}
	out, p := s.clients.CountSubscribers(ctx, names), permissionsIn(ctx)
	out.Topics = slices.DeleteFunc(out.Topics, func(t api.SubscriberCount) bool { return !p.Allows(access.See, t.Name) })
	return out, nil
}

func (s *clientService) disconnect(ctx context.Context, r *http.Request) (api.Done, error) {
	id := queryOf(r).Get("id")
	setAuditDetail(r, "disconnect %.100q", id)
	var c api.Client
	_, err := auth.Change{ // unlike replica.change, this needs no leader
		Cluster: s.replica.Cluster, CatchUp: s.replica.standing.CatchUp, Decision: infoOf(r).passed.Load,
		Permit: func(*fsm.View) error { return infoOf(r).authorize() },
		Submit: func(ctx context.Context) (err error) {
			c, err = s.clients.Disconnect(ctx, id, permissionsIn(ctx))
			return err
		},
	}.Make(ctx)
	if err != nil {
		return api.Done{}, err
	}
	who := c.ID + " at " + c.Address
	if c.Name != "" {
		who += fmt.Sprintf(", named %q", c.Name)
	}
	if c.Principal != "" {
		who += ", of " + c.Principal
	}
	setAuditDetail(r, "disconnect %s", who)
	return api.Done{Message: "disconnected " + who}, nil
}
