package security

import (
	"cmp"
	"context"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
)

// listCertificates returns the cluster's certificates, and warns if there may be more.
func listCertificates(ctx context.Context, s *command.Session) (api.CertificateList, error) {
	list, err := s.Client.Certificates(ctx)
	for _, node := range list.Missing {
		console.Fprintf(s.Err, "warning: node %s did not list all its certificates, so there may be more\n", node)
	}
	return list, err
}

func runCertList(ctx context.Context, s *command.Session, _ *command.Call) error {
	list, err := listCertificates(ctx, s)
	if err != nil {
		return err
	}
	return s.Print(list, func() {
		if hinted := s.HintIfEmpty(len(list.Certificates), "no running node has seen a certificate"); hinted {
			return
		}
		w := s.Columns("WHO\tID\tROLE\tCA\tEXPIRES\tUSE")
		for _, c := range list.Certificates {
			console.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", c.Who, c.ID, cmp.Or(c.Role, "-"), c.CA, c.Ends.Format(time.RFC3339), certificateUse(c))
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
