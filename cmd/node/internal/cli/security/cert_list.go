package cli

import (
	"cmp"
	"context"
	"time"

	"floe/transport/http/api"
)

// listCertificates returns the cluster's certificates, and warns if there may be more.
func (s *session) listCertificates(ctx context.Context) (api.CertificateList, error) {
	list, err := s.client.Certificates(ctx)
	if isOlderNode(err) {
		return list, errOlderNode
	}
	for _, node := range list.Missing {
		fprintf(s.err, "warning: node %s did not list all its certificates, so there may be more\n", node)
	}
	return list, err
}

func runCertList(ctx context.Context, s *session, _ *call) error {
	list, err := s.listCertificates(ctx)
	if err != nil {
		return err
	}
	return s.print(list, func() {
		if hinted := s.hintIfEmpty(len(list.Certificates), "no running node has seen a certificate"); hinted {
			return
		}
		w := s.columns("WHO\tID\tROLE\tCA\tEXPIRES\tUSE")
		for _, c := range list.Certificates {
			fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", c.Who, c.ID, cmp.Or(c.Role, "-"), c.CA, c.Ends.Format(time.RFC3339), certificateUse(c))
		}
		_ = w.Flush()
	})
}

func certificateUse(c api.KnownCertificate) string {
	switch {
	case c.Revoked:
		return "revoked"
	case c.Node != "":
		return "node " + c.Node
	case c.Subscriptions > 0:
		return api.Plural(c.Subscriptions, "Ice subscription")
	}
	return "seen"
}
