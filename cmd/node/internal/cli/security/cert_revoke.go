package security

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func runCertRevoke(ctx context.Context, s *command.Session, c *command.Call) error {
	if access.IsCertificate(c.Args[0]) {
		return revokeByName(ctx, s, c, c.Args[0])
	}
	r, err := revocationOf(c.Args[0])
	if err != nil {
		return err
	}
	list, _ := s.Client.Certificates(ctx) // the revocation needs no list
	for _, known := range list.Certificates {
		if known.ID == r.ID {
			r.Who, r.Ends = known.Who, known.Ends
		}
	}
	if err := s.RunFlow(c, revocationFlow(ctx, s, c, r)); err != nil {
		return err
	}
	for _, other := range list.Certificates {
		if other.Who == r.Who && other.ID != r.ID && !other.Revoked && other.Node == "" {
			console.Fprintf(s.Err, "warning: %s also has the valid certificate %s; floe cert revoke %s withdraws all\n",
				r.Who, other.ID, shellescape.Quote(r.Who))
		}
	}
	return nil
}

// revokeByName revokes a principal's certificates, other than a running node's and the caller's own.
func revokeByName(ctx context.Context, s *command.Session, c *command.Call, name string) error {
	who, err := access.ParsePrincipal(name)
	if err != nil {
		return err
	}
	list, err := listCertificates(ctx, s)
	if err != nil {
		return err
	}
	known := slices.DeleteFunc(list.Certificates, func(k api.KnownCertificate) bool { return k.Who != who || k.Revoked })
	asked := time.Now()
	plan, err := s.Client.RevokeCertificate(ctx, api.Revocation{ID: who}, true)
	if err != nil {
		return err
	}
	var own error
	var ids []string
	for _, k := range known {
		spared := slices.Contains(plan.Spared, k.ID)
		switch {
		case k.Node != "" && !spared: // a member must never lose its certificate
			return fmt.Errorf("this would also revoke %s, which node %s uses; revoke the old certificate by its file, "+
				"or by its id in floe cert list; nothing was changed", k.ID, k.Node)
		case k.Node != "":
			console.Fprintf(s.Err, "warning: %s stays valid, because node %s uses it\n", k.ID, k.Node)
		case spared:
			own = &api.Error{Kind: api.InUse, Message: k.ID + " stays valid: this request uses that certificate; " +
				"revoke it with the credentials that replace it"}
		default:
			ids = append(ids, k.ID)
			announceRevocation(s, c, k)
		}
	}
	if !s.JSON {
		console.Fprintf(s.Err, "note: this ends all certificates that were issued to %s so far, also those that are not installed yet\n", who)
		console.Fprintf(s.Err, "note: %s, so a CA that backdates must wait\n", reissueText(plan))
		console.Fprintf(s.Err, "note: to avoid an outage, install a new certificate first, and revoke the old file or id instead of the name\n")
	}
	if warning := cutOffWarning(plan.IssuedBefore, asked, time.Now()); warning != "" {
		console.Fprintf(s.Err, "warning: %s\n", warning)
	}
	revoke := func(to *client.Client, check bool) (api.GrantChanged, error) {
		return to.RevokeCertificate(ctx, api.Revocation{ID: who}, check)
	}
	alwaysRisky := func(api.GrantChanged) bool { return true } // no plan can list the certificates that are not installed yet
	err = s.RunFlow(c, accessFlow(s, c, revoke, alwaysRisky, func(changed api.GrantChanged) {
		for _, id := range ids {
			s.Linef("revoked the certificate %s of %s", id, who)
		}
		s.Linef("the name %s is revoked for all certificates issued so far", who)
		s.Linef("%s", reissueText(changed))
	}))
	return cmp.Or(err, own)
}

// maxClockDifference is the difference between clocks that the certificates of floe cert allow for.
const maxClockDifference = 5 * time.Minute

// cutOffWarning returns a warning if the cut-off of a name, which a node chose between asked and now, is far from this
// machine's time. That is no reason to refuse: the wrong clock may be this one, or that of an earlier issuer.
func cutOffWarning(cutOff, asked, now time.Time) string {
	times := fmt.Sprintf("this revokes the certificates issued before %s, but this machine's clock shows %s",
		cutOff.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	switch {
	case cutOff.IsZero():
		return ""
	case asked.Sub(cutOff) > maxClockDifference:
		return times + "; if the node's clock is behind, later certificates stay valid: correct it, and revoke the name again"
	case cutOff.Sub(now) > maxClockDifference:
		return times + "; if the clock of the node or of an issuer is ahead, new certificates of this name are refused until then, " +
			"which cannot be undone; revoking a file or an id has no such effect"
	}
	return ""
}

// reissueText says from when a new certificate works after the revocation of its name.
func reissueText(revoked api.GrantChanged) string {
	from := revoked.IssuedBefore.Add(time.Second).Format(time.RFC3339)
	if time.Now().Before(revoked.IssuedBefore) {
		return "a new one from this release's floe cert works if it is issued at " + from + " or later, by the issuer's clock; " +
			"any other needs such a NotBefore"
	}
	return "a new one from this release's floe cert works at once; any other needs a NotBefore of " + from + " or later"
}

// announceRevocation names a certificate in a dry run, or before a question.
func announceRevocation(s *command.Session, c *command.Call, k api.KnownCertificate) {
	switch {
	case s.JSON:
	case c.DryRun():
		s.Linef("would revoke the certificate %s (%s)", k.ID, certificateUse(k))
	case s.Asks(c):
		console.Fprintf(s.Err, "will revoke the certificate %s (%s)\n", k.ID, certificateUse(k))
	}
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

func revocationFlow(ctx context.Context, s *command.Session, c *command.Call, r api.Revocation) command.Flow {
	revoke := func(to *client.Client, check bool) (api.GrantChanged, error) {
		return to.RevokeCertificate(ctx, r, check)
	}
	return accessFlow(s, c, revoke, endsAccess, func(changed api.GrantChanged) {
		s.Linef("revoked the certificate %s", strings.TrimSuffix(r.ID+" of "+changed.Who, " of "))
	})
}
