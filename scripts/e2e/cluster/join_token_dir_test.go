package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

func TestNodeJoinsOnceItsTokenAppears(t *testing.T) {
	t.Parallel()
	certs := floetest.Certs(t, "demo", []string{"node", "--id", "n1"}, []string{"node", "--id", "n2"})
	tokens := t.TempDir()
	c := floetest.NewCluster(t, 2, "--metrics", ":7481", "--join-token-dir", tokens)
	first, second := c.Nodes[0], c.Nodes[1]
	first.Start(floetest.WithCerts(certs, first.ID)...)
	waitReadyAt(t, first.IP+":7481")
	second.Start(append(floetest.WithCerts(certs, second.ID), "--join", first.Peer())...)
	second.WaitLog("requires a join token")

	harness.WriteFile(t, filepath.Join(tokens, second.ID), "spent\n")
	second.WaitLog("does not know this join token")

	token := first.Must("token", "join", "--tls-ca", filepath.Join(certs, "ca.crt"),
		"--tls-cert", filepath.Join(certs, "n1.crt"), "--tls-key", filepath.Join(certs, "n1.key"))
	harness.WriteFile(t, filepath.Join(tokens, second.ID), "\ufeff"+strings.TrimSpace(token)+"\r\n")
	waitReadyAt(t, second.IP+":7481")
}
