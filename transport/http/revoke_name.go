package http

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
)

// revokeName revokes all certificates of a principal that were issued until now. It spares the certificates of running
// nodes and of the request itself.
func (s *grantService) revokeName(ctx context.Context, r *http.Request, name string) (out api.GrantChanged, err error) {
	who, err := parsePrincipal(name)
	if err != nil {
		return out, err
	}
	v, err := s.replica.readAll(ctx)
	if err != nil {
		return out, err
	}
	known := s.census(ctx, v)
	seen, nodes := known.certificates()
	if node := silentNodeNamed(v, nodes, who); node != "" && s.tls {
		return out, errorf(api.InUse, "node %s does not respond, so the certificate that it uses cannot be spared; start it, "+
			"remove it, or revoke one certificate by its file or by its id in floe cert list; nothing was changed", node)
	}
	var spared []string
	for id, node := range nodes {
		if !s.tls || who == access.Certificate(node) { // a certificate of IceSSL may have any name
			spared = append(spared, id)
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
	out.Spared = slices.Compact(slices.Sorted(slices.Values(slices.DeleteFunc(spared, func(id string) bool { return id == "" }))))
	if !isKnown && len(out.Spared)+len(out.Unsubscribed) == 0 {
		out.Warnings = append(out.Warnings, "no running node has had a client named "+who+"; check the spelling, because a name is no pattern")
	}
	return out, err
}

// silentNodeNamed returns the member whose certificates have the principal who, if nodes lacks its current one.
func silentNodeNamed(v *fsm.View, nodes map[string]string, who string) string {
	for _, m := range v.Members {
		if who == access.Certificate(m.ID) && !slices.Contains(slices.Collect(maps.Values(nodes)), m.ID) {
			return m.ID
		}
	}
	return ""
}
