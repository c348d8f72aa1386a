package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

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
	if err := s.revokeCertificate(ctx, c, r); err != nil {
		return err
	}
	for _, other := range list.Certificates {
		if other.Who == r.Who && other.ID != r.ID && !other.Revoked && other.Node == "" {
			fprintf(s.err, "warning: %s also has the valid certificate %s; floe cert revoke %s withdraws all\n", r.Who, other.ID, r.Who)
		}
	}
	return nil
}

// revokeByName revokes a principal's known certificates, other than that of a running node. One that is refused, such as
// the caller's own, does not save the others.
func (s *session) revokeByName(ctx context.Context, c *call, who string) error {
	list, err := s.listCertificates(ctx)
	if err != nil {
		return err
	}
	var results []error
	for _, known := range list.Certificates {
		if known.Who != who || known.Revoked {
			continue
		}
		if known.Node != "" {
			fprintf(s.err, "warning: %s stays valid, because node %s uses it\n", known.ID, known.Node)
			continue
		}
		if c.bool("check") && !s.json {
			s.linef("would revoke the certificate %s (%s)", known.ID, certificateUse(known))
		}
		err := s.revokeCertificate(ctx, c, api.Revocation{ID: known.ID, Who: who, Ends: known.Ends})
		if errors.Is(err, errNotConfirmed) {
			err = fmt.Errorf("not confirmed; %s stays valid", known.ID)
		}
		results = append(results, err)
	}
	if len(results) == 0 {
		return fmt.Errorf("floe cert list has no certificate of %s that can be revoked; name one by its file", who)
	}
	return errors.Join(results...)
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

func (s *session) revokeCertificate(ctx context.Context, c *call, r api.Revocation) error {
	return s.changeAccess(c, func(check bool) (api.GrantChanged, error) { return s.client.RevokeCertificate(ctx, r, check) },
		endsAccess, func(changed api.GrantChanged) {
			s.linef("revoked the certificate %s", strings.TrimSuffix(r.ID+" of "+changed.Who, " of "))
		})
}
