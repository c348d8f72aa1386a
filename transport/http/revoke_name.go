package http

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/http/api"
)

// revokeName revokes all certificates of a principal that were issued until now. It spares the certificates of running
// nodes and of the request itself.
func (s *grantService) revokeName(ctx context.Context, r *http.Request, name string) (out api.GrantChanged, err error) {
	who, err := parsePrincipal(s.replica.View(), name)
	if err != nil {
		return out, err
	}
	v, err := s.replica.readAll(ctx)
	if err != nil {
		return out, err
	}
	known := s.census(ctx, v)
	seen, _ := known.certificates()
	members := s.memberCertificates(ctx)
	warnings, err := s.checkNameAgainstMembers(ctx, v, members, who)
	if err != nil {
		return out, err
	}
	var spared []string
	for _, m := range members {
		mayHaveName := m.Principal == who || m.Principal == ""
		if mayHaveName && m.ID != "" {
			spared = append(spared, m.ID)
		}
	}
	if own := infoOf(r).session.Current().Certificate; own != nil && own.Principal == who {
		spared = append(spared, own.ID)
	}
	before, isKnown := time.Now().UnixNano(), false
	for _, h := range seen {
		if h.Principal == who {
			isKnown = true
			before = max(before, h.Issued+1) // the issuer's clock may be ahead
		}
	}
	out, err = s.applyRevocation(ctx, r, known, access.RevocationOfName(who, before, spared))
	out.IssuedBefore = time.Unix(0, before).UTC()
	out.Spared = slices.Compact(slices.Sorted(slices.Values(spared)))
	out.Warnings = append(out.Warnings, warnings...)
	if !isKnown && len(out.Spared)+len(out.Unsubscribed) == 0 {
		out.Warnings = append(out.Warnings, "no running node has had a client named "+who+"; check the spelling, because a name is no pattern")
	}
	return out, err
}

// checkNameAgainstMembers refuses to revoke a name if that would shut out a silent member, or if the caller has mistaken
// a member's id for the name in its certificate. It returns warnings if it cannot tell.
func (s *grantService) checkNameAgainstMembers(ctx context.Context, v *fsm.View, members []certs.Member, who string) (warnings []string, _ error) {
	for _, m := range members {
		hasOtherName := m.Principal != "" && m.Principal != who
		hasName := m.Principal == who
		if s.tls { // a certificate of IceSSL may have any name
			hasName = nameOf(m) == who
		}
		mayShareName := m.Principal == "" && isShared(members, who)
		switch {
		case m.Silent && (hasName || mayShareName):
			return nil, errorf(api.InUse, "node %s does not respond, so the certificate that it uses cannot be spared; start it, "+
				"remove it, or revoke one certificate by its file or by its id in floe cert list; nothing was changed", m.Node)
		case m.Silent && m.Principal == "":
			warnings = append(warnings, "node "+m.Node+" did not respond; if its certificate has this name, it needs a new one before it can return")
		case hasOtherName && who == access.Certificate(m.Node):
			advice := fmt.Sprintf("the certificate of node %s is named %q; to end an old key of that node, "+
				"run floe cert revoke with the old file, or with its id in floe cert list", m.Node, m.Principal)
			if !s.isListed(ctx, v, who) {
				return nil, errorf(api.InUse, "no known certificate is named %s: %s; nothing was changed", who, advice)
			}
			warnings = append(warnings, advice)
		}
	}
	return slices.Compact(warnings), nil
}

// isShared reports whether several members have certificates of the principal who.
func isShared(members []certs.Member, who string) bool {
	nodes := map[string]bool{}
	for _, m := range members {
		if m.Principal == who {
			nodes[m.Node] = true
		}
	}
	return len(nodes) > 1
}

// nameOf returns the principal of a member's certificate. If no node has seen it, it is what floe cert node would issue.
func nameOf(m certs.Member) string { return cmp.Or(m.Principal, access.Certificate(m.Node)) }

// isListed reports whether the cluster knows a certificate of the principal who.
func (s *grantService) isListed(ctx context.Context, v *fsm.View, who string) bool {
	return slices.ContainsFunc(s.listCertificates(ctx, v).Certificates, func(c api.KnownCertificate) bool { return c.Who == who })
}

// silentUsers returns the silent members that may use a certificate.
func silentUsers(members []certs.Member, r access.Revocation) (nodes []string) {
	for _, m := range members {
		mayUse := m.ID == r.ID || nameOf(m) == r.Who
		if m.Silent && mayUse {
			nodes = append(nodes, m.Node)
		}
	}
	return slices.Compact(nodes)
}
