package node

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestCertificateForAnotherNodeIsRefusedWithTheIDToUse(t *testing.T) {
	database, certs := t.TempDir(), clitest.MakeCerts(t, "first", "other")
	data := filepath.Join(database, "floe")
	running, _, ok := clitest.TryStartNode(append([]string{"--data", data, "--id", "first"}, clitest.FreePorts...)...)
	if code := running.End(); !ok || code != 0 {
		t.Fatalf("the node ended with %d: %s", code, running.Err.String())
	}
	const remedy = "floe cert node --id first"

	start := append([]string{"start", "--data", data}, clitest.FreePorts...)
	code, _, errs := clitest.RunPatiently(t, nil, append(start, clitest.TLSFlags(certs, "other")...)...)
	if code == 0 || !strings.Contains(errs, remedy) {
		t.Errorf("start: exit code %d, want a failure with %q:\n%s", code, remedy, errs)
	}

	for id, want := range map[string]string{"first": "floe can start", "other": remedy, "missing": "missing.crt"} {
		config := clitest.WriteTemp(t, "icestorm.config", twoAdapters+fmt.Sprintf("IceStorm.LMDB.Path=%s\nFloe.TlsCa=%s/ca.crt\n"+
			"Floe.TlsCert=%[2]s/%[3]s.crt\nFloe.TlsKey=%[2]s/%[3]s.key\nFloe.GossipKeyFile=%[2]s/secret\n", database, certs, id))
		code, out, errs := clitest.RunPatiently(t, nil, "config", "check", config)
		if (code == 0) != (id == "first") || !strings.Contains(out, want) {
			t.Errorf("config check with the certificate %s: exit code %d, want %q:\n%s%s", id, code, want, out, errs)
		}
	}
}
