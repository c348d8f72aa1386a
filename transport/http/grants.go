package http

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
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
	replica *replica
	tls     bool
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
	c := infoOf(r).client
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
	out, err := s.change(ctx, r, who, fsm.SetGrant{Grant: grant, By: requester(r, s.tls)})
	out.Links = widerLinks(s.replica.View().Graph, alone.Of(who))
	return out, err
}

func (s *grantService) revoke(ctx context.Context, r *http.Request) (api.GrantChanged, error) {
	who, err := parsePrincipal(queryOf(r).Get("who"))
	if err != nil {
		return api.GrantChanged{}, err
	}
	return s.change(ctx, r, who, fsm.DropGrant{Who: who})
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
			out.Unsubscribed, out.Cut = graphChanges(v, c), c.Cut
		}
		return out, err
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

// roleFor is the role that each action needs.
var roleFor = map[access.Action]fsm.Role{
	access.Subscribe: fsm.RoleRead, access.Publish: fsm.RolePublish, access.Manage: fsm.RoleOperate,
}

// check explains whether a principal may perform an action on a topic.
func (s *grantService) check(v *fsm.View, q query) (api.Decision, error) {
	who, err := parsePrincipal(q.Get("who"))
	if err != nil {
		return api.Decision{}, err
	}
	action, topic := access.Action(q.Get("action")), q.Get("topic")
	p, note := v.Grants.Of(who), ""
	if within, err := netip.ParsePrefix(who); err == nil {
		p = v.Grants.ForRange(within)
	}
	switch name, isToken := access.TokenName(who); {
	case isToken:
		if reason, err := tokenDenial(v, name, action); reason != "" || err != nil {
			return api.Decision{Reason: reason}, err
		}
	case access.IsCertificate(who):
		note = fmt.Sprintf("; the certificate also needs the role %s", roleFor[action])
	case access.IsCluster(who):
		note = "; a cluster only publishes, over its links"
	case s.tls || v.HasRights():
		note = "; only over Ice and RMR, because HTTP and NATS need credentials"
	}
	if p == nil {
		return api.Decision{Allowed: true, Reason: "no grant limits " + who + note}, nil
	}
	out := api.Decision{Grant: p.Grant().Who, Allowed: p.Allows(action, topic)}
	out.Reason = fmt.Sprintf("%s lacks %s on %q", out.Grant, action, topic)
	if out.Allowed {
		out.Reason = fmt.Sprintf("%s has %s on %q%s", out.Grant, action, topic, note)
	}
	return out, nil
}

// tokenDenial returns why a token cannot perform an action whatever its grant, or "".
func tokenDenial(v *fsm.View, name string, action access.Action) (string, error) {
	i := slices.IndexFunc(v.Tokens, func(t fsm.Token) bool { return t.Name == name && !t.Joins() })
	switch {
	case i < 0:
		return "", &fsm.Refusal{Kind: fsm.ErrNoToken, Name: name}
	case v.Tokens[i].Ended(time.Now()):
		return fmt.Sprintf("the token %s has expired", name), nil
	case !v.Tokens[i].Role.Includes(roleFor[action]):
		return fmt.Sprintf("%s needs the role %s, and token:%s has %s",
			action, roleFor[action], name, v.Tokens[i].Role), nil
	}
	return "", nil
}
