package backup

import (
	"bytes"
	"encoding/json"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/backup"
	"floe/transport/wire"
)

func TestRestoreNoticesAnOriginalWithTLS(t *testing.T) {
	dir := clitest.MakeCerts(t, "n1")
	_, address := clitest.StartNode(t, clitest.TLSFlags(dir, "n1")...)
	credentials := []string{"--tls-ca", dir + "/ca.crt", "--tls-cert", dir + "/n1.crt", "--tls-key", dir + "/n1.key"}
	var file string
	code, _, errs := runUnstarved(t, func() []string {
		file = t.TempDir() + "/b"
		return append([]string{"backup", file, "--addr", address}, credentials...)
	})
	if code != 0 {
		t.Fatalf("backup: exit code %d, stderr %q", code, errs)
	}
	for want, flags := range map[string][]string{"is running": credentials, "is in use, but rejects the request": nil} {
		code, out, errs := runUnstarved(t, func() []string { return append([]string{"restore", file, "--data", t.TempDir()}, flags...) })
		if code != 0 || !strings.Contains(out, want) || !strings.Contains(out, "in standby") {
			t.Errorf("exit code %d, stdout %q, stderr %q; want %q and a standby", code, out, errs, want)
		}
	}
}

// runUnstarved returns the result of the first run of a command that ends within the handshake timeout. The node runs in
// this process, so it really is unresponsive if the process gets no processor for that long, and --timeout does not help.
func runUnstarved(t *testing.T, args func() []string) (code int, stdout, stderr string) {
	t.Helper()
	clitest.WaitFor(t, func() bool {
		began := time.Now()
		code, stdout, stderr = clitest.RunPatiently(t, nil, args()...)
		return time.Since(began) < wire.DefaultHandshakeTimeout
	})
	return code, stdout, stderr
}

func TestRestoreNoticesAPausedOriginal(t *testing.T) {
	needs.Time(t)
	paused, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, and nothing reads them
	if err != nil {
		t.Fatal(err)
	}
	defer paused.Close()
	_, address := clitest.StartNode(t)
	file := t.TempDir() + "/b"
	clitest.MustRun(t, address, "backup", file)
	setBackupPeers(t, file, paused.Addr().String())
	code, out, errs := clitest.RunPatiently(t, nil, "restore", file, "--data", t.TempDir())
	if code != 0 || !strings.Contains(out, "does not respond") || !strings.Contains(out, "in standby") {
		t.Errorf("exit code %d, stdout %q, stderr %q; want a standby", code, out, errs)
	}
}

func setBackupPeers(t *testing.T, file, peers string) {
	t.Helper()
	editBackupHeader(t, file, func(h *backup.Header) { h.Peers = peers })
}

func editBackupHeader(t *testing.T, file string, edit func(*backup.Header)) {
	t.Helper()
	data, _ := os.ReadFile(file)
	header, content, err := backup.Content(data)
	if err != nil {
		t.Fatal(err)
	}
	edit(&header)
	var changed bytes.Buffer
	err = backup.Write(&changed, header, func(to io.Writer) error {
		_, err := to.Write(content)
		return err
	})
	if err == nil {
		err = os.WriteFile(file, changed.Bytes(), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestRestoreWarnsOnlyIfItTakesOverFromAnOriginalThatItDidNotFind(t *testing.T) {
	_, address := clitest.StartNode(t)
	_, beside := clitest.StartNode(t)
	_, successor := clitest.StartNode(t)
	dir := t.TempDir()
	clitest.MustRun(t, address, "backup", dir+"/no-apps")
	clitest.MustRun(t, address, "routes", "listeners", "add", "127.0.0.1:1")
	clitest.WaitFor(t, func() bool {
		apps, _ := clitest.MustRun(t, address, "routes", "apps")
		return strings.Contains(apps, "127.0.0.1:1")
	})
	clitest.MustRun(t, address, "backup", dir+"/b")
	restore := func(remedy string, args ...string) {
		t.Helper()
		code, _, errs := clitest.RunPatiently(t, nil, append([]string{"restore"}, args...)...)
		if code != 0 || strings.Contains(errs, "this copy takes over") != (remedy != "") || !strings.Contains(errs, remedy) {
			t.Errorf("restore %v: exit code %d, stderr %q; want the remedy %q", args, code, errs, remedy)
		}
	}
	restore("", dir+"/b", "--addr", beside)
	restore("", dir+"/b", "--addr", address, "--replace", "--yes", "--save", dir+"/saved")
	setBackupPeers(t, dir+"/b", "127.0.0.1:1")
	setBackupPeers(t, dir+"/no-apps", "127.0.0.1:1")
	restore("", dir+"/no-apps", "--data", t.TempDir())
	restore("", dir+"/b", "--data", t.TempDir(), "--standby")
	restore("repeat the restore with --standby", dir+"/b", "--data", t.TempDir())
	restore("floe routes standby on and then off", dir+"/b", "--addr", successor)
}

func TestRestoreDoesNotCallAClusterWithTLSOpen(t *testing.T) {
	_, original := clitest.StartNode(t)
	dir := clitest.MakeCerts(t, "n1")
	clitest.MustRun(t, original, "backup", dir+"/b")
	_, address := clitest.StartNode(t, clitest.TLSFlags(dir, "n1")...)
	_, out, errs := clitest.RunPatiently(t, nil, "restore", dir+"/b", "--json", "--addr", address,
		"--tls-ca", dir+"/ca.crt", "--tls-cert", dir+"/n1.crt", "--tls-key", dir+"/n1.key")
	var result restoreResult
	if err := json.Unmarshal([]byte(out), &result); err != nil || result.Access == nil || result.Access.Open {
		t.Errorf("stdout %q, stderr %q; want a cluster that is not open", out, errs)
	}
}
