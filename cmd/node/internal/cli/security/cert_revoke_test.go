package security

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
	"floe/transport/http/api"
)

func TestReplacedCertificatesAreListedAndRevoked(t *testing.T) {
	dir := clitest.MakeCerts(t, "n1")
	_, address := clitest.StartNode(t, clitest.TLSFlags(dir, "n1")...)
	local := func(line string) string {
		t.Helper()
		code, out, errs := clitest.RunCancelled(t, map[string]string{"FLOE_DIR": dir}, strings.Fields(line)...)
		if code != 0 {
			t.Fatal(errs)
		}
		return out
	}
	floe := clitest.Runner(t, address, t.TempDir())
	as := func(cert string, code int, line, want string) string {
		t.Helper()
		out, errs := floe(code, "", append(strings.Fields(line), "--tls-ca", dir+"/ca.crt",
			"--tls-cert", dir+"/"+cert, "--tls-key", dir+"/"+strings.Replace(cert, ".crt", ".key", 1))...)
		if !strings.Contains(out+errs, want) {
			t.Fatalf("%s: got %s%s, want %q", line, out, errs, want)
		}
		return out
	}
	local("cert client --name root --role cluster")
	for range 3 {
		local("cert client --name alice --force --valid 24h")
		as("alice.crt", 0, "topics", "")
	}
	if status := as("root.crt", 0, "status --json", ""); strings.Contains(status, "cert:alice") {
		t.Errorf("a new certificate gets a warning: %s", status)
	}
	as("root.crt", 0, "cert list", clitest.LastWord(local("cert show "+dir+"/ca.crt")))
	as("root.crt", 0, "cert revoke "+dir+"/alice.crt", "valid certificate "+clitest.LastWord(local("cert show "+dir+"/alice.crt.1")))
	as("root.crt", 0, "cert revoke cert:alice --check", "would revoke")
	as("root.crt", 0, "cert revoke cert:alice --diff", "also those that are not installed yet")
	as("root.crt", 0, "cert revoke cert:alice --diff", "needs a NotBefore of 2")
	as("alice.crt.1", 0, "topics", "")
	as("root.crt", 0, "cert revoke cert:alice", "revoked")
	as("alice.crt.1", 1, "topics", "is revoked")
	as("alice.crt.2", 1, "topics", "is revoked")

	local("cert client --name unseen")
	as("root.crt", 0, "cert revoke cert:unseen", "check the spelling")
	as("unseen.crt", 1, "topics", "is revoked")
	local("cert client --name unseen --force")
	as("unseen.crt", 0, "topics", "")
	as("root.crt", 0, "access list", "certificates of cert:unseen issued before")

	local("cert client --name root --role cluster --force")
	as("root.crt", 1, "cert revoke cert:root", "this request uses that certificate")
	as("root.crt.1", 1, "topics", "is revoked")

	as("root.crt", 0, "cert revoke cert:n1", "node n1 uses it")
	local("cert node --id n1 --force")
	floetest.Eventually(t, time.Minute, func() error {
		if list := as("root.crt", 0, "cert list", ""); strings.Count(list, "cert:n1") != 2 {
			return errors.New(list)
		}
		return nil
	})
	as("root.crt", 0, "cert revoke cert:n1", "revoked")
	as("n1.crt.1", 1, "topics", "is revoked")
	as("n1.crt", 0, "topics", "")
}

func TestNameIsNotRevokedIfTheServerWouldNotSpareAMember(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.Method == http.MethodGet:
			io.WriteString(w, `{"certificates":[{"who":"cert:my-plant","id":"a","node":"n1"}]}`)
		case r.URL.Query().Has("check"):
			io.WriteString(w, `{"who":"cert:my-plant"}`)
		default:
			t.Error("the name was revoked")
		}
	}))
	defer node.Close()
	_, errs := clitest.Runner(t, node.Listener.Addr().String(), t.TempDir())(1, "", "cert", "revoke", "cert:my plant")
	if !strings.Contains(errs, "would also revoke a, which node n1 uses") || strings.Contains(errs, "stays valid") {
		t.Error(errs)
	}
}

func TestNameIsRevokedWithAWarningIfTheClocksDiffer(t *testing.T) {
	for name, c := range map[string]struct {
		cutOff      time.Time
		warning     string
		worksAtOnce bool
	}{
		"node a week behind":      {cutOff: time.Now().Add(-7 * 24 * time.Hour), warning: "revoke the name again", worksAtOnce: true},
		"node two minutes behind": {cutOff: time.Now().Add(-2 * time.Minute), worksAtOnce: true},
		"same time":               {cutOff: time.Now(), worksAtOnce: true},
		"node two minutes ahead":  {cutOff: time.Now().Add(2 * time.Minute)},
		"node ten minutes ahead":  {cutOff: time.Now().Add(10 * time.Minute), warning: "are refused until then"},
		"no cut-off in the reply": {worksAtOnce: true},
	} {
		t.Run(name, func(t *testing.T) {
			var revoked atomic.Bool
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Query().Get("check") == "false" {
					revoked.Store(true)
				}
				w.Header().Set("Content-Type", "application/json")
				json.NewEncoder(w).Encode(api.GrantChanged{IssuedBefore: c.cutOff, Applied: revoked.Load()})
			}))
			defer node.Close()

			out, errs := clitest.Runner(t, node.Listener.Addr().String(), t.TempDir())(0, "", "cert", "revoke", "cert:bob", "--yes")
			if !revoked.Load() {
				t.Error("the name was not revoked")
			}
			if strings.Contains(out+errs, "works at once") != c.worksAtOnce {
				t.Errorf("want the promise of a new certificate at once: %t; got %s%s", c.worksAtOnce, out, errs)
			}
			warned := strings.Contains(errs, "warning:")
			if warned != (c.warning != "") || !strings.Contains(errs, c.warning) {
				t.Errorf("got %s, want the warning %q", errs, c.warning)
			}
			if cutOff := "issued before " + c.cutOff.UTC().Format(time.RFC3339); warned && !strings.Contains(errs, cutOff) {
				t.Errorf("got %s, want %q", errs, cutOff)
			}
		})
	}
}

func TestSlowReplyIsNoDifferenceBetweenClocks(t *testing.T) {
	asked := time.Now()
	if warning := cutOffWarning(asked.Add(time.Hour), asked, asked.Add(2*time.Hour)); warning != "" {
		t.Error(warning)
	}
}
