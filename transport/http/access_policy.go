package http

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/topics/brief"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
)

func (s *grantService) policy(ctx context.Context, v *fsm.View, _ query) (api.AccessPolicy, error) {
	out := api.AccessPolicy{Ungranted: []api.Ungranted{}, Revoked: []api.Revocation{}, Warnings: []string{}}
	if out.Default = "allow"; v.Grants.Policy().Deny {
		out.Default = "deny"
	}
	known := s.census(ctx, v)
	for _, who := range known.all() {
		if role, _ := known.role(who); v.Grants.Of(who) == nil {
			out.Ungranted = append(out.Ungranted, api.Ungranted{Who: who, Role: string(role), Unlimited: plan.Applying(v.Grants, who, role) == nil})
		}
	}
	for _, g := range v.Grants.Grants() {
		if len(out.Warnings) < maxGrantWarnings {
			out.Warnings = append(out.Warnings, known.warnings(g)...)
		}
	}
	unrecorded := unrecordedSubscriptions(v)
	for _, who := range slices.Sorted(maps.Keys(unrecorded))[:min(len(unrecorded), maxGrantWarnings)] {
		out.Warnings = append(out.Warnings, fmt.Sprintf("%s has %s that would outlast its certificate's expiry or CA; once all nodes "+
			"are upgraded, subscribing again records the certificate", who, api.Plural(unrecorded[who], "Ice subscription")))
	}
	for _, r := range v.Grants.Policy().Revoked {
		shown := api.Revocation{ID: r.ID, Who: r.Who}
		if r.Before != 0 {
			shown.ID = r.Who
			shown.IssuedBefore = time.Unix(0, r.Before).UTC()
		}
		if r.Ends != 0 {
			shown.Ends = time.Unix(r.Ends, 0).UTC()
		}
		out.Revoked = append(out.Revoked, shown)
	}
	return out, nil
}

// maxGrantWarnings is the number of warnings after which no further grant is examined.
const maxGrantWarnings = 100

func (s *grantService) setDefault(ctx context.Context, r *http.Request, req api.AccessDefault) (api.GrantChanged, error) {
	if req.Default != "allow" && req.Default != "deny" {
		return api.GrantChanged{}, errorf(api.BadRequest, "the access default %.100q must be allow or deny", req.Default)
	}
	v, err := s.replica.Read(ctx)
	if err != nil {
		return api.GrantChanged{}, err
	}
	op, denied := fsm.SetAccessDefault{Deny: req.Default == "deny", By: requester(r, s.tls)}, v.Grants.Policy().Deny
	var losing []api.Client
	var warnings []string
	if op.Deny && !denied {
		losing, warnings = s.ungrantedClients(ctx, v)
	}
	out, err := s.change(ctx, r, "", op)
	out.Clients = losing
	out.Warnings = append(warnings, out.Warnings...)
	return out, err
}

// ungrantedClients returns the connections that have access only because the access default is allow.
func (s *grantService) ungrantedClients(ctx context.Context, v *fsm.View) (losing []api.Client, warnings []string) {
	return s.findClients(ctx, v, func(_ api.Client, who access.Client) bool { return v.Grants.For(who) == nil })
}

// suspensionWarnings names the NATS subscriptions that a change of access would suspend.
func (s *grantService) suspensionWarnings(ctx context.Context, t plan.Transition) []string {
	var named []string
	_, warnings := s.findClients(ctx, t.Before, func(c api.Client, who access.Client) bool {
		next, found := t.After.Grants.For(who), false
		if c.Protocol != "nats" || next == nil {
			return false
		}
		for _, pattern := range c.Subscriptions {
			if !isInbox(pattern) && len(next.Narrow(access.Subscribe, pattern)) == 0 {
				named = append(named, fmt.Sprintf("%.200q of %s at %s", pattern, c.ID, c.Address))
				found = true
			}
		}
		return found
	})
	if len(named) > 0 {
		warnings = append(warnings, "this suspends NATS subscriptions until a grant permits them: "+brief.List(named, brief.Usual))
	}
	return warnings
}

// isInbox reports whether a NATS subscription is for replies, which need no permission.
func isInbox(pattern string) bool { return strings.HasPrefix(pattern, "_INBOX") }

// findClients returns the connections that are subject to grants and meet a condition. The warnings say why there may
// be more. It leaves half of the request's time for the change.
func (s *grantService) findClients(ctx context.Context, v *fsm.View, loses func(api.Client, access.Client) bool,
) (losing []api.Client, warnings []string) {
	ctx, cancel := timeShare(ctx, 2)
	defer cancel()
	known := s.census(ctx, v)
	for q := (ClientQuery{Limit: maxClients}); ; {
		page, err := s.clients.List(ctx, q)
		for _, c := range page.Clients {
			if usesTopics := c.Kind == "connection" || c.Kind == "stream"; !usesTopics {
				continue
			}
			peer, _ := netip.ParseAddrPort(c.Address) // an unknown address is anonymous
			role, _ := known.role(c.Principal)
			if role != fsm.RoleCluster && loses(c, access.Client{Name: c.Principal, Addr: peer.Addr()}) {
				losing = append(losing, c)
			}
		}
		for _, m := range page.Missing {
			if text := "node " + m.Node + " did not list its clients"; !slices.Contains(warnings, text) {
				warnings = append(warnings, text)
			}
		}
		if q.After = page.Next; err == nil && q.After == "" {
			return losing, warnings
		}
		if err != nil || ctx.Err() != nil || len(losing) >= maxClients {
			return losing, append(warnings, "more clients than those listed may lose access")
		}
	}
}

func (s *grantService) revokeCertificate(ctx context.Context, r *http.Request, req api.Revocation) (out api.GrantChanged, err error) {
	if !req.IssuedBefore.IsZero() {
		return out, errorf(api.BadRequest, "issued_before cannot be set; it is the time of the request")
	}
	if access.IsCertificate(req.ID) {
		return s.revokeName(ctx, r, req.ID)
	}
	if !certs.ValidID(req.ID) {
		return out, errorf(api.BadRequest, "%.100q is not the id of a certificate, which floe cert show prints", req.ID)
	}
	revoked := access.Revocation{ID: req.ID, Ends: max(0, req.Ends.Unix())}
	revoked.Who, _ = access.ParsePrincipal(req.Who) // only displayed, and a certificate need not have a name
	known := s.census(ctx, s.replica.View())
	seen, nodes := known.certificates()
	if node := nodes[req.ID]; node != "" {
		return out, errorf(api.InUse, "node %s uses this certificate; first replace its files, or remove the node", node)
	}
	if own := infoOf(r).session.Current().Certificate; own != nil && own.ID == req.ID {
		return out, errorf(api.InUse, "this request uses that certificate; revoke it with the credentials that replace it")
	}
	if i := slices.IndexFunc(seen, func(h certs.Holder) bool { return h.ID == req.ID }); i >= 0 {
		revoked.Who, revoked.Ends = seen[i].Principal, seen[i].Ends
	}
	members := s.memberCertificates(ctx) // before the revocation closes connections between them
	out, err = s.applyRevocation(ctx, r, known, revoked)
	for _, node := range silentUsers(members, revoked) {
		out.Warnings = append(out.Warnings, "node "+node+" did not respond; if it uses this certificate, it needs a new one before it can return")
	}
	return out, err
}

func (s *grantService) applyRevocation(ctx context.Context, r *http.Request, known *census, revoked access.Revocation) (out api.GrantChanged, err error) {
	// An administrator's subscriptions without a certificate are usually other clients', which it has imported.
	role, _ := known.role(revoked.Who)
	op := fsm.RevokeCertificate{Certificate: revoked, Now: time.Now().Unix(), Unrecorded: access.IsCertificate(revoked.Who) && role != fsm.RoleCluster}
	out, err = s.change(ctx, r, revoked.Who, op)
	if revoked.Who == "" {
		out.Warnings = []string{"no running node has seen a certificate with that id"}
	} else if n := unrecordedSubscriptions(known.view)[revoked.Who]; n > 0 && !op.Unrecorded {
		out.Warnings = []string{fmt.Sprintf("%s keeps %s whose certificate was not recorded; floe clients --protocol ice shows "+
			"the owners, and floe unsubscribe removes one", revoked.Who, api.Plural(n, "Ice subscription"))}
	}
	return out, err
}

// unrecordedSubscriptions counts, for each certificate's principal, the subscriptions that do not end when a certificate
// expires, because an older release made them or they were imported. Those marked as an administrator's are left out.
func unrecordedSubscriptions(v *fsm.View) map[string]int {
	counts := map[string]int{}
	for t := range v.Graph.WithReceivers() {
		for _, s := range t.Subscriptions {
			if access.IsCertificate(s.Owner) && len(s.Credentials) == 0 && !s.ByAdmin {
				counts[s.Owner]++
			}
		}
	}
	return counts
}
