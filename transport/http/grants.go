package http

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
)

// maxListedLinks limits api.GrantChanged.Links.
const maxListedLinks = 100

// grantService lists, changes and explains grants.
type grantService struct {
	replica    *replica
	backlogs   Backlogs
	tls        bool
	principals Principals // may be nil
	clients    Clients    // may be nil
}

func (s *grantService) list(v *fsm.View, _ query) ([]api.Grant, error) {
	out := []api.Grant{}
	for _, g := range v.Grants.Grants() {
		out = append(out, api.Grant{Who: g.Who, Permissions: permissionsValue(g)})
	}
	return out, nil
}

func permissionsValue(g access.Grant) api.Permissions {
	return api.Permissions{Publish: nonNil(g.Publish), Subscribe: nonNil(g.Subscribe), Manage: nonNil(g.Manage)}
}

func grantOf(who string, p api.Permissions) access.Grant {
	return access.Grant{Who: who, Publish: p.Publish, Subscribe: p.Subscribe, Manage: p.Manage}
}

func parsePrincipal(text string) (string, error) {
	who, err := access.ParsePrincipal(text)
	if err != nil {
		return "", errorf(api.BadRequest, "%v", err)
	}
	return who, nil
}

// requester describes r's client for the state machine's check against a lockout.
func requester(r *http.Request, tls bool) *fsm.Requester {
	c := accessOf(r).Client
	return &fsm.Requester{Name: c.Name, Address: access.Client{Addr: c.Addr}.String(), TLS: tls}
}

func (s *grantService) set(ctx context.Context, r *http.Request, req api.Grant) (api.GrantChanged, error) {
	who, err := parsePrincipal(req.Who)
	if err != nil {
		return api.GrantChanged{}, err
	}
	grant := grantOf(who, req.Permissions)
	alone, err := access.NewTable([]access.Grant{grant})
	if err != nil {
		return api.GrantChanged{}, errorf(api.BadRequest, "%v", err)
	}
	before := s.replica.View()
	out, err := s.change(ctx, r, who, fsm.SetGrant{Grant: grant, By: requester(r, s.tls)})
	if err != nil {
		return out, err
	}
	v := s.replica.View()
	out.Links = widerLinks(v.Graph, alone.Of(who))
	out.Widens = widening(who, applying(before.Grants, who, ""), alone.Of(who))
	out.Warnings = s.census(ctx, v).warnings(grant)
	return out, nil
}

func (s *grantService) revoke(ctx context.Context, r *http.Request) (api.GrantChanged, error) {
	who, err := parsePrincipal(queryOf(r).Get("who"))
	if err != nil {
		return api.GrantChanged{}, err
	}
	before, err := s.replica.Read(ctx)
	if err != nil {
		return api.GrantChanged{}, err
	}
	out, err := s.change(ctx, r, who, fsm.DropGrant{Who: who})
	role, _ := s.census(ctx, before).role(who)
	out.Widens = widening(who, before.Grants.Of(who), applying(before.Grants.Without(who), who, role))
	return out, err
}

// change proposes op, or only previews it, and lists the subscriptions that it removes.
func (s *grantService) change(ctx context.Context, r *http.Request, who string, op fsm.Op) (api.GrantChanged, error) {
	out := api.GrantChanged{Who: who, Unsubscribed: []api.Change{}, Links: []api.Change{}}
	if queryOf(r).flag("check") {
		v, err := s.replica.Read(ctx)
		if err != nil {
			return out, err
		}
		c, err := v.Preview(op)
		if err == nil {
			out.Unsubscribed, out.Cut, out.Discarded = graphChanges(v, c), c.Cut, s.queued(ctx, v.Graph, c)
		}
		return out, err
	}
	before := s.replica.View()
	if c, err := before.Preview(op); err == nil { // otherwise the proposal decides
		out.Discarded = s.queued(ctx, before.Graph, c)
	}
	result, err := s.replica.propose(ctx, r, op)
	if err != nil {
		return out, err
	}
	v := s.replica.View()
	if changes, _ := v.History.After(result.Index - 1); len(changes) > 0 && changes[0].Index == result.Index {
		out.Unsubscribed = graphChanges(v, changes[0])
	}
	out.Applied, out.Cut = true, len(out.Unsubscribed) < result.Count
	return out, nil
}

// maxGrantCount limits how long counting events delays the loss of a permission.
const maxGrantCount = time.Second

// queued counts the events of the subscriptions that a change removes. It leaves most of the request's time for that change.
func (s *grantService) queued(ctx context.Context, g *topics.Graph, c *fsm.Change) (all []api.Discarded) {
	deadline, _ := ctx.Deadline()
	stop := time.Now().Add(min(time.Until(deadline)/4, maxGrantCount))
	for _, removed := range c.Subscriptions {
		sub := g.FindSubscription(removed.Topic, removed.Identity)
		if sub == nil || time.Now().After(stop) {
			continue
		}
		only := &topics.Topic{ID: g.ID(removed.Topic), Name: removed.Topic, Subscriptions: []topics.Subscription{*sub}}
		switch d, last := s.backlogs.Queued(ctx, only, sub.Serial), len(all)-1; {
		case d == nil:
		case last >= 0 && all[last].Topic == d.Topic:
			all[last].Events += d.Events
		default:
			all = append(all, *d)
		}
	}
	return all
}

// widerLinks returns the links that lead from a topic that p may not subscribe to, to one that it may.
func widerLinks(g *topics.Graph, p *access.Permissions) []api.Change {
	out := []api.Change{}
	for t := range g.All() {
		for _, l := range t.Links {
			if l.Remote != nil || len(out) == maxListedLinks {
				continue
			}
			if to := g.ByID(l.To).Name; p.Allows(access.Subscribe, to) && !p.Allows(access.Subscribe, t.Name) {
				out = append(out, api.Change{Op: "link", From: t.Name, To: to, Cost: l.Cost})
			}
		}
	}
	return out
}

// applying returns the permissions that apply to a principal, or to the clients in a range.
func applying(t *access.Table, who string, role fsm.Role) *access.Permissions {
	if within, err := netip.ParsePrefix(who); err == nil {
		return t.ForRange(within)
	}
	return t.For(access.Client{Name: who, Admin: role == fsm.RoleCluster})
}

var grantActions = []access.Action{access.Publish, access.Subscribe, access.Manage}

// widening describes what who gains when the permissions is replace those of a grant, was. It returns "" for no gain.
func widening(who string, was, is *access.Permissions) string {
	switch {
	case was == nil || was.ByDefault():
		return ""
	case is == nil:
		return who + " gains access to all topics, within its role; floe access grant " + who + " takes all access away"
	}
	var gains []string
	for _, a := range grantActions {
		for _, pattern := range new(is.Grant()).Patterns(a) {
			if !was.Covers(a, pattern) {
				gains = append(gains, fmt.Sprintf("%s on %s", a, pattern))
			}
		}
	}
	if len(gains) == 0 {
		return ""
	}
	return who + " gains " + strings.Join(gains, ", ")
}

// linkAccess returns the principal of another cluster's links, and whether it is certain to lack publish on a topic.
// Without a name in certificates, the cluster is a client at an unknown address.
func linkAccess(v *fsm.View, certName, topic string) (principal string, denied bool) {
	if certName != "" {
		principal = access.Cluster(certName)
	}
	mayBeSender := func(g access.Grant) bool {
		_, err := netip.ParsePrefix(g.Who)
		return err == nil && v.Grants.Of(g.Who).Allows(access.Publish, topic)
	}
	denied = !v.Grants.For(access.Client{Name: principal}).Allows(access.Publish, topic)
	return principal, denied && (principal != "" || !slices.ContainsFunc(v.Grants.Grants(), mayBeSender))
}
