package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
	"floe/transport/internal/auth"
)

// roleFor is the role that each action needs.
var roleFor = map[access.Action]fsm.Role{
	access.Subscribe: fsm.RoleRead, access.Publish: fsm.RolePublish, access.Manage: fsm.RoleOperate,
}

// question is an action on a topic, which the authorizer is asked about.
type question struct {
	view   *fsm.View
	action access.Action
	topic  string
}

// check explains whether a principal may perform an action on a topic.
func (s *grantService) check(ctx context.Context, v *fsm.View, q query) (out api.Decision, err error) {
	who, err := parsePrincipal(v, q.Get("who"))
	if err != nil {
		return out, err
	}
	known, ask := s.census(ctx, v), question{v, access.Action(q.Get("action")), q.Get("topic")}
	who, alias := known.resolve(who)
	note := ""
	switch _, isToken := access.TokenName(who); {
	case isToken:
		d := new(auth.Authorizer).Decide(v, auth.Credentials{Principal: who})
		if errors.Is(d.Err, fsm.ErrNoToken) {
			return out, d.Err
		}
		out = ask.withRole(d)
	case access.IsCertificate(who):
		out = ask.certificates(known, who)
	case access.IsCluster(who) && ask.action != access.Publish:
		out.Reason = "a cluster only publishes, over its links"
	case access.IsCluster(who):
		out = ask.within(who, new(auth.Authorizer).Decide(v, auth.Credentials{Principal: who}).Permissions)
	default:
		out = ask.within(who, plan.Applying(v.Grants, who, ""))
		if out.Allowed && (s.tls || v.HasRights()) {
			note = "only over Ice and RMR, because HTTP and NATS need credentials"
		}
	}
	if _, exists := known.role(who); !exists {
		note = who + " matches no known principal"
	}
	if note = cmp.Or(alias, note); note != "" {
		out.Reason += "; " + note
	}
	return out, nil
}

// certificates answers for the certificates of a principal that nodes have seen. It is allowed if any of them is.
func (q question) certificates(known *census, who string) api.Decision {
	overHTTP, overIce := &auth.Authorizer{TLS: true}, &auth.Authorizer{Optional: true}
	out := q.within(who, overIce.Decide(q.view, auth.Credentials{Principal: who}).Permissions)
	if out.Allowed {
		out.Reason += fmt.Sprintf("; the certificate also needs the role %s", roleFor[q.action])
	}
	seen, _ := known.certificates()
	for _, h := range slices.SortedFunc(slices.Values(seen), func(a, b certs.Holder) int { return cmp.Compare(a.Ends, b.Ends) }) {
		if h.Principal != who {
			continue
		}
		credentials := auth.Credentials{Addr: access.ParseClient(h.From).Addr, Certificate: &h}
		d := overIce.Decide(q.view, credentials)
		if h.Role != "" {
			d = overHTTP.Decide(q.view, credentials)
		}
		out = q.withRole(d)
		if out.Allowed {
			break
		}
	}
	return out
}

// withRole answers for credentials, whose role counts if they have one.
func (q question) withRole(d *auth.Decision) api.Decision {
	switch need := roleFor[q.action]; {
	case d.Err != nil:
		return api.Decision{Reason: d.Err.Error()}
	case d.Role != "" && !d.Role.Includes(need):
		return api.Decision{Reason: fmt.Sprintf("%s needs the role %s, and %s has %s", q.action, need, d.Client.Name, d.Role)}
	}
	return q.within(d.Client.Name, d.Permissions)
}

// within answers for a principal with the permissions p.
func (q question) within(who string, p *access.Permissions) api.Decision {
	switch {
	case p == nil:
		return api.Decision{Allowed: true, Reason: "no grant limits " + who}
	case p.ByDefault():
		return api.Decision{Reason: who + " has no grant, and the access default is deny"}
	}
	out, verb := api.Decision{Grant: p.Grant().Who, Allowed: p.Allows(q.action, q.topic)}, "lacks"
	cluster, _, _ := strings.Cut(q.topic, "/")
	if _, remote := q.view.Cluster(cluster); remote && q.view.Graph.ID(q.topic) == 0 {
		out.Allowed = p.AllowsRemote(q.action, q.topic)
	}
	if out.Allowed {
		verb = "has"
	}
	out.Reason = fmt.Sprintf("%s %s %s on %q", out.Grant, verb, q.action, q.topic)
	return out
}
