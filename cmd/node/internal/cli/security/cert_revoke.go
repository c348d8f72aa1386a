package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/http/api"
)

func runCertRevoke(ctx context.Context, s *session, c *call) error {
	if access.IsCertificate(c.args[0]) {
		return s.revokeByName(ctx, c, c.args[0])
	}
	r, err := revocationOf(c.args[0])
	if err != nil {
		return err
	}
	list, _ := s.client.Certificates(ctx) // an older node has no list, and the revocation needs none
	for _, known := range list.Certificates {
		if known.ID == r.ID {
			r.Who, r.Ends = known.Who, known.Ends
		}
	}
	if err := s.runFlow(c, s.revocationFlow(ctx, c, r)); err != nil {
		return err
	}
	for _, other := range list.Certificates {
		if other.Who == r.Who && other.ID != r.ID && !other.Revoked && other.Node == "" {
			fprintf(s.err, "warning: %s also has the valid certificate %s; floe cert revoke %s withdraws all\n", r.Who, other.ID, r.Who)
		}
	}
	return nil
}

// revokeByName revokes a principal's certificates, other than a running node's and the caller's own.
func (s *session) revokeByName(ctx context.Context, c *call, name string) error {
	who, err := access.ParsePrincipal(name)
	if err != nil {
		return err
	}
	list, err := s.listCertificates(ctx)
	if err != nil {
		return err
	}
	known := slices.DeleteFunc(list.Certificates, func(k api.KnownCertificate) bool { return k.Who != who || k.Revoked })
	plan, err := s.client.RevokeCertificate(ctx, api.Revocation{ID: who}, true)
	if refused, ok := errors.AsType[*api.Error](err); ok && (refused.Kind == api.Version || refused.Kind == api.BadRequest) {
		fprintf(s.err, "warning: below cluster version 8, only the certificates in floe cert list are revoked\n")
		return s.revokeEach(ctx, c, who, known)
	}
	if err != nil {
		return err
	}
	var own error
	var ids []string
	for _, k := range known {
		spared := slices.Contains(plan.Spared, k.ID)
		switch {
		case k.Node != "" && !spared: // v0.7.0 spares a certificate only if it is named after its node
			return fmt.Errorf("this would also revoke %s, which node %s uses; revoke the old certificate by its file, "+
				"or by its id in floe cert list; nothing was changed", k.ID, k.Node)
		case k.Node != "":
			fprintf(s.err, "warning: %s stays valid, because node %s uses it\n", k.ID, k.Node)
		case spared:
			own = &api.Error{Kind: api.InUse, Message: k.ID + " stays valid: this request uses that certificate; " +
				"revoke it with the credentials that replace it"}
		default:
			ids = append(ids, k.ID)
			s.announceRevocation(c, k)
		}
	}
	if !s.json {
		fprintf(s.err, "note: this ends all certificates that were issued to %s so far, also those that are not installed yet\n", who)
		fprintf(s.err, "note: %s, so a CA that backdates must wait\n", reissueText(plan))
		fprintf(s.err, "note: to avoid an outage, install a new certificate first, and revoke the old file or id instead of the name\n")
	}
	revoke := func(check bool) (api.GrantChanged, error) {
		return s.client.RevokeCertificate(ctx, api.Revocation{ID: who}, check)
	}
	alwaysRisky := func(api.GrantChanged) bool { return true } // no plan can list the certificates that are not installed yet
	err = s.runFlow(c, s.accessFlow(c, revoke, alwaysRisky, func(changed api.GrantChanged) {
		for _, id := range ids {
			s.linef("revoked the certificate %s of %s", id, who)
		}
		s.linef("the name %s is revoked for all certificates issued so far", who)
		s.linef("%s", reissueText(changed))
	}))
	return cmp.Or(err, own)
}

// reissueText says from when a new certificate works after the revocation of its name.
func reissueText(revoked api.GrantChanged) string {
	from := revoked.IssuedBefore.Add(time.Second).Format(time.RFC3339)
	return "a new one from this release's floe cert works at once; any other needs a NotBefore of " + from + " or later"
}

// announceRevocation names a certificate in a dry run, or before a question.
func (s *session) announceRevocation(c *call, k api.KnownCertificate) {
	switch {
	case s.json:
	case c.dryRun():
		s.linef("would revoke the certificate %s (%s)", k.ID, certificateUse(k))
	case s.asks(c):
		fprintf(s.err, "will revoke the certificate %s (%s)\n", k.ID, certificateUse(k))
	}
}

// revokeEach revokes certificates by their ids. One that is refused, such as the caller's own, does not save the others.
func (s *session) revokeEach(ctx context.Context, c *call, who string, all []api.KnownCertificate) error {
	var flows []flow
	for _, known := range all {
		if known.Node != "" {
			fprintf(s.err, "warning: %s stays valid, because node %s uses it\n", known.ID, known.Node)
			continue
		}
		s.announceRevocation(c, known)
		flows = append(flows, s.revocationFlow(ctx, c, api.Revocation{ID: known.ID, Who: who, Ends: known.Ends}))
	}
	if len(flows) == 0 {
		return fmt.Errorf("floe cert list has no certificate of %s that can be revoked; name one by its file", who)
	}
	return s.runFlow(c, joinFlows(flows))
}

// revocationOf describes the certificate that an id or a file names.
func revocationOf(arg string) (api.Revocation, error) {
	if certs.ValidID(arg) {
		return api.Revocation{ID: arg}, nil
	}
	chain, err := certs.ReadCertificates(arg)
	if err != nil {
		return api.Revocation{}, err
	}
	if chain[0].IsCA {
		return api.Revocation{}, fmt.Errorf("%s is a CA; to withdraw it, remove it from the CA file of every node", arg)
	}
	for _, other := range chain[1:] {
		if !other.IsCA {
			return api.Revocation{}, fmt.Errorf("%s has the certificates of several holders; revoke each by the id that floe cert show prints", arg)
		}
	}
	h := certs.HolderOf(chain[0], nil)
	return api.Revocation{ID: h.ID, Who: h.Principal, Ends: chain[0].NotAfter}, nil
}

func (s *session) revocationFlow(ctx context.Context, c *call, r api.Revocation) flow {
	revoke := func(check bool) (api.GrantChanged, error) { return s.client.RevokeCertificate(ctx, r, check) }
	return s.accessFlow(c, revoke, endsAccess, func(changed api.GrantChanged) {
		s.linef("revoked the certificate %s", strings.TrimSuffix(r.ID+" of "+changed.Who, " of "))
	})
}

// joinFlows returns one flow for several access flows. One that fails does not stop the others.
func joinFlows(flows []flow) flow {
	errs := make([]error, len(flows))
	plan := func() (all preview, _ error) {
		var previews []preview
		for i, f := range flows {
			var p preview
			if p, errs[i] = f.plan(); errs[i] == nil {
				previews = append(previews, p)
				all.consent = max(all.consent, p.consent)
			}
		}
		all.show = func(s *session) {
			for _, p := range previews {
				p.show(s)
			}
		}
		all.report = func() error {
			for _, p := range previews {
				errs = append(errs, p.report())
			}
			return errors.Join(errs...)
		}
		return all, nil
	}
	commit := func(shown bool) error {
		for i, f := range flows {
			if errs[i] == nil {
				errs[i] = f.commit(shown)
			}
		}
		return errors.Join(errs...)
	}
	return flow{plan: plan, commit: commit}
}
