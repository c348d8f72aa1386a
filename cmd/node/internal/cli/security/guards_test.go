package security

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func contentOf(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestKeyIsReplacedOnlyWithForceAndThenKept(t *testing.T) {
	for name, line := range map[string]string{"ca.key": "cert ca --cluster demo", "n1.key": "cert node --id n1"} {
		dir := clitest.MakeCerts(t, "n1")
		key, args := filepath.Join(dir, name), append(strings.Fields(line), "--dir", dir)
		first := contentOf(t, key)
		code, _, errs := clitest.RunCancelled(t, nil, args...)
		if code != 1 || contentOf(t, key) != first {
			t.Errorf("%s: exit %d, want 1 and the old key: %s", line, code, errs)
		}
		for _, suffix := range []string{".1", ".2"} {
			old := contentOf(t, key)
			code, _, errs = clitest.RunCancelled(t, nil, append(args, "--force")...)
			if code != 0 || contentOf(t, key) == old || contentOf(t, key+suffix) != old {
				t.Errorf("%s --force: exit %d, want a new key, and the old one in %s: %s", line, code, name+suffix, errs)
			}
		}
	}
}

func TestNodeCertificateNeverReplacesTheCA(t *testing.T) {
	dir := clitest.MakeCerts(t)
	key := contentOf(t, dir+"/ca.key")
	code, _, errs := clitest.RunCancelled(t, nil, "cert", "node", "--id", "ca", "--dir", dir, "--force")
	if code != 1 || contentOf(t, dir+"/ca.key") != key {
		t.Errorf("exit %d, want 1 and the old key: %s", code, errs)
	}
}

func TestNoTokenIsCreatedIfItsFileExists(t *testing.T) {
	_, address := clitest.StartNode(t)
	file := clitest.WriteTemp(t, "token", "precious")
	code, _, errs := clitest.RunAt(address, "token", "add", "root", "--role", "cluster", "--out", file)
	if code != 1 || contentOf(t, file) != "precious" {
		t.Errorf("exit %d, want 1 and the old file: %s", code, errs)
	}
	clitest.MustRun(t, address, "create", "A") // which a cluster with a token would refuse
}
