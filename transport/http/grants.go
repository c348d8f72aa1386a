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
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
	"floe/transport/http/internal/imported"
	"floe/transport/http/internal/plan"
)

// maxListedLinks limits api.GrantChanged.Links.
const maxListedLinks = 100

// grantService lists, changes and explains grants.
type grantService struct {
	replica    *replica
	planner    *planner
	tls        bool
	principals Principals
	clients    Clients

	listCertificates   func(context.Context, *fsm.View) api.CertificateList
	memberCertificates func(context.Context) []certs.Member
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

func parsePrincipal(v *fsm.View, text string) (string, error) {
	name, _ := access.TokenName(text)
	if err := checkNotSecret(v, name); err != nil {
		return "", err
	}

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
	who, err := parsePrincipal(s.replica.View(), req.Who)
	if err != nil {
		return api.GrantChanged{}, err
	}
	grant := grantOf(who, req.Permissions)
	alone, err := access.NewTable([]access.Grant{grant})
	if err != nil {
		return api.GrantChanged{}, errorf(api.BadRequest, "%v", err)
	}
	out, err := s.change(ctx, r, who, fsm.SetGrant{Grant: grant, By: requester(r, s.tls)})
	if err != nil {
		return out, err
	}
	v := s.replica.View()
	out.Links = widerLinks(v.Graph, alone.Of(who))
	out.Warnings = append(s.census(ctx, v).warnings(grant), out.Warnings...)
	return out, nil
}

func (s *grantService) revoke(ctx context.Context, r *http.Request) (api.GrantChanged, error) {
	who, err := parsePrincipal(s.replica.View(), queryOf(r).Get("who"))
	if err != nil {
		return api.GrantChanged{}, err
	}
	v, err := s.replica.readAll(ctx)
	if err != nil {
		return api.GrantChanged{}, err
	}

	op := fsm.DropGrant{Who: who}
	refusal, err := s.wideningRefusal(ctx, r, v, op)
	if err != nil {
		return api.GrantChanged{}, err
	}
	if refusal != "" && !queryOf(r).flag("check") {
		return api.GrantChanged{}, errorf(api.BadRequest, "%s", refusal)
	}

	out, err := s.change(ctx, r, who, op)
	out.Refusal = refusal
	return out, err
}

// maxRoleSearch limits how long the search for a certificate's role delays the removal of its grant.
const maxRoleSearch = 500 * time.Millisecond

// wideningRefusal returns the refusal of a removal that would widen access without permission, or "".
//
// Concurrent removals need no order. Each harmless one leaves its clients to a grant that permits no more, and so does a
// chain of them.
func (s *grantService) wideningRefusal(ctx context.Context, r *http.Request, v *fsm.View, op fsm.DropGrant) (string, error) {
	if queryOf(r).flag(allowWidening) {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxRoleSearch)
	defer cancel()

	t, err := s.planner.try(ctx, v, op)
	if err != nil { // a proposal could remove a grant that is set meanwhile, and that nothing has judged
		if !queryOf(r).flag("check") {
			s.replica.RecordFailure(op, source(r), time.Now(), err)
		}
		return "", err
	}
	gains := t.Gains()
	if len(t.ByRemovedGrant(gains)) == 0 {
		return "", nil
	}
	return fmt.Sprintf("removing the grant would widen access, so nothing was changed: %s. To remove it anyway, %s",
		gains[0].Text, plan.PermitWidening), nil
}

// change proposes op, or only previews it, and reports its plan. Imported subscribers follow the grants of their networks.
func (s *grantService) change(ctx context.Context, r *http.Request, who string, op fsm.Op) (api.GrantChanged, error) {
	out := api.GrantChanged{Who: who, Unsubscribed: []api.Change{}, Links: []api.Change{}}
	var imports imported.Keeper
	try := func(v *fsm.View) (plan.Transition, error) {
		extended, err := imports.Extend(ctx, v, op)
		if err != nil {
			return plan.Transition{}, err
		}
		return s.planner.try(ctx, v, extended)
	}

	if queryOf(r).flag("check") {
		v, err := s.replica.readAll(ctx)
		if err != nil {
			return out, err
		}
		t, err := try(v)
		if err != nil {
			return out, err
		}
		out.Unsubscribed, out.Discarded = lostSubscriptions(ctx, t)
		out.Removed, out.Added = grantDiff(t, who)
		out.Widens = gainsText(t)
		out.Scope = string(fsm.ScopeOf(op, v, t.After))
		out.Warnings = imports.Warnings()
		if who != "" { // a change of the access default lists the clients themselves
			out.Warnings = append(out.Warnings, s.suspensionWarnings(ctx, t)...)
		}
		return out, nil
	}

	t, refusal := try(s.replica.View())
	if refusal == nil { // otherwise the proposal decides
		_, out.Discarded = lostSubscriptions(ctx, t)
	}
	result, err := imports.Propose(ctx, requestState{s.replica, r}, op)
	if err != nil {
		return out, err
	}
	v := s.replica.View()
	if changes, _ := v.History.After(result.Index - 1); len(changes) > 0 && changes[0].Index == result.Index {
		out.Unsubscribed = graphChanges(v, changes[0])
		out.Cut = changes[0].Cut // the result of a batch has no count
	}
	if refusal == nil {
		out.Removed, out.Added = grantDiff(t, who)
		out.Widens = gainsText(t) // only now, because it may wait for other nodes
	}
	out.Warnings = imports.Warnings()
	out.Applied = true
	out.Cut = out.Cut || len(out.Unsubscribed) < result.Count
	return out, nil
}

// grantDiff returns the lines of an export that go and come with a principal's grant.
func grantDiff(t plan.Transition, who string) (removed, added []string) {
	linesIn := func(v *fsm.View) []string {
		for _, g := range v.Grants.Grants() {
			if g.Who == who {
				return []string{apply.GrantLine(g)}
			}
		}
		return nil
	}
	removed, added = linesIn(t.Before), linesIn(t.After)
	if slices.Equal(removed, added) {
		return nil, nil
	}
	return removed, added
}

// maxGrantCount limits how long counting events delays the loss of a permission.
const maxGrantCount = time.Second

// lostSubscriptions returns the losses of a change of access. It leaves most of the request's time for that change.
func lostSubscriptions(ctx context.Context, t plan.Transition) (removed []api.Change, discarded []api.Discarded) {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, min(time.Until(deadline)/4, maxGrantCount))
	defer cancel()
	for _, l := range t.Losses(ctx) {
		for _, identity := range l.Subscribers {
			removed = append(removed, api.Change{Op: "unsubscribe", From: l.Topic, To: identity})
		}
		if l.Discarded != nil {
			discarded = append(discarded, *l.Discarded)
		}
	}
	return nonNil(removed), discarded
}

func gainsText(t plan.Transition) string {
	var texts []string
	for _, g := range t.Gains() {
		texts = append(texts, g.Text)
	}
	return strings.Join(texts, "; ")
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
