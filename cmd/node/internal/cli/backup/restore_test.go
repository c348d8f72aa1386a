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

func TestRestoreTakesOverClientsOnlyIfToldTo(t *testing.T) {
	for client, add := range map[string]func(t *testing.T, address string){
		"RMR application 127.0.0.1:1": func(t *testing.T, address string) {
			clitest.MustRun(t, address, "routes", "listeners", "add", "127.0.0.1:1")
			clitest.WaitFor(t, func() bool {
				apps, _ := clitest.MustRun(t, address, "routes", "apps")
				return strings.Contains(apps, "127.0.0.1:1")
			})
		},
		"subscriber billing of orders": clitest.QueueDurableEvent,
		"link orders to rmr:": func(t *testing.T, address string) {
			clitest.MustRun(t, address, "create", "orders")
			clitest.MustRun(t, address, "link", "orders", "--to-messages", "1000")
		},
	} {
		t.Run(client, func(t *testing.T) {
			start := func() string {
				_, address := clitest.StartNode(t, "--stop-timeout", "100ms")
				return address
			}
			original, beside, successor := start(), start(), start()
			dir := t.TempDir()
			file, none, data, saved := dir+"/b", dir+"/none", dir+"/data", dir+"/saved"
			clitest.MustRun(t, original, "backup", none)
			add(t, original)
			clitest.MustRun(t, original, "backup", file)
			refused := map[string]bool{client: true, "add --take-over": true, "add --standby": true}
			serves, inStandby := map[string]bool{"in standby": false}, map[string]bool{"in standby": true}

			wantOutput(t, 0, inStandby, "restore", file, "--addr", beside, "--take-over")
			setBackupPeers(t, file, "127.0.0.1:1") // as behind a firewall
			setBackupPeers(t, none, "127.0.0.1:1")
			wantOutput(t, 0, serves, "restore", file, "--addr", original, "--replace", "--yes", "--save", dir+"/own")
			wantOutput(t, 0, serves, "restore", none, "--data", t.TempDir())

			wantOutput(t, 1, refused, "restore", file, "--data", data, "--yes")
			wantOutput(t, 0, map[string]bool{client: true}, "restore", file, "--data", data, "--diff")
			wantOutput(t, 0, inStandby, "restore", file, "--data", data, "--standby")
			runKeeping(t, data, 1, "put the flag in restoreArgs", "restore", file, "--data", data, "--yes", "--flags-in", "restoreArgs")
			wantOutput(t, 0, serves, "restore", file, "--data", data, "--yes", "--take-over")
			wantOutput(t, 0, serves, "restore", file, "--data", data, "--yes") // it has them now
			wantOutput(t, 2, nil, "restore", file, "--data", data, "--standby", "--take-over")

			replace := []string{"restore", file, "--addr", successor, "--replace", "--yes", "--save", saved}
			wantOutput(t, 1, refused, "restore", file, "--addr", successor, "--yes")
			wantOutput(t, 1, refused, "restore", file, "--addr", successor, "--config", clitest.WriteTemp(t, "floe.toml", "take-over = true"))
			wantOutput(t, 1, refused, replace...)
			wantOutput(t, 0, serves, append(replace, "--take-over")...) // so the refusal has not written the file
		})
	}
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
