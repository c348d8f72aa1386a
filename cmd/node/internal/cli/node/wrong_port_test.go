package node

import (
	"encoding/base64"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest/needs"
)

// The HTTP port is recognized whichever of the two sides uses TLS, also with different CAs.
func TestHTTPPortAsPeerAddressIsNamed(t *testing.T) {
	needs.Time(t)
	key := clitest.WriteTemp(t, "gossip.key", base64.StdEncoding.EncodeToString(make([]byte, 32)))
	type node struct {
		name, http string
		tls        []string
	}
	var nodes []node
	for _, name := range []string{"plain1", "plain2", "tls1", "tls2"} {
		dir, n := t.TempDir(), node{name: name}
		flags := slices.Concat([]string{"--data", filepath.Join(dir, "data"), "--metrics", "127.0.0.1:0"}, clitest.FreePorts)
		if strings.HasPrefix(name, "tls") {
			clitest.RunPatiently(t, nil, "cert", "ca", "--dir", dir, "--cluster", name)
			clitest.RunPatiently(t, nil, "cert", "node", "--dir", dir, "--id", "n")
			n.tls = []string{"--tls-ca", dir + "/ca.crt", "--tls-cert", dir + "/n.crt", "--tls-key", dir + "/n.key"}
			flags = slices.Concat(flags, n.tls, []string{"--gossip-key-file", key})
		}
		r, http, ok := clitest.TryStartNode(flags...)
		defer r.End()
		if !ok {
			t.Fatalf("%s did not start: %s", name, r.Err.String())
		}
		n.http = http
		nodes = append(nodes, n)
	}
	for _, from := range nodes {
		for _, to := range nodes {
			for _, command := range [][]string{{"join"}, {"clusters", "add", "other"}} {
				args := slices.Concat(command, []string{to.http, "--addr", from.http}, from.tls)
				if code, _, errs := clitest.RunPatiently(t, nil, args...); code == 0 || !strings.Contains(errs, "is an HTTP port") {
					t.Errorf("%s from %s to %s: exit code %d, stderr %q", command, from.name, to.name, code, errs)
				}
			}
		}
	}
}
