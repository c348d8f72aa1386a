package node

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

func TestClientFindsNodeOfFile(t *testing.T) {
	for _, tt := range []struct {
		file string
		env  map[string]string
		want string // the address, or a part of the error
	}{
		{file: `data = "d"`, want: "127.0.0.1:7480"},
		{file: `bind = "10.0.0.1"`, want: "10.0.0.1:7480"},
		{file: "\ufeffbind\t=\t'10.0.0.1'\r\nhttp = ':81'", want: "10.0.0.1:81"},
		{file: "bind = '10.0.0.1'\nhttp = ['10.0.0.2:81', ':82']", want: "10.0.0.2:81"},
		{file: `bind = "0.0.0.0"`, want: "127.0.0.1:7480"},
		{file: `bind = "::"`, want: "[::1]:7480"},
		{file: `bind = "2001:db8::1"`, want: "[2001:db8::1]:7480"},
		{file: "tls-cert = 'c'\ninsecure = ['http']", want: "http://127.0.0.1:7480"},
		{file: "bind = '10.0.0.1'\nqueue-bytes = 'invalid'", want: "10.0.0.1:7480"},
		{file: "bind = '10.0.0.1'\naddr = 'h'", want: "h:7480"},
		{file: `bind = "10.0.0.1"`, env: map[string]string{"FLOE_ADDR": "h"}, want: "h:7480"},
		{file: `bind = "10.0.0.1"`, env: map[string]string{"FLOE_HTTP": ":81"}, want: "10.0.0.1:81"},
		{file: "bind = '10.0.0.1'\nport-offset = 100", want: "10.0.0.1:7580"},
		{file: `ice-config = "/nowhere"`, want: "127.0.0.1:7480"},
		{file: "ice-config = '/nowhere'\nicebox = true", want: "no such file or directory"},
		{file: `http = "off"`, want: "its HTTP listener is off; give --addr"},
		{file: `listeners = ["peer"]`, want: "its HTTP listener is off; give --addr"},
		{file: `http = ":0"`, want: "the system chooses its HTTP port; give --addr"},
	} {
		root := settingsRoot(command.Process{Env: func(name string) (string, bool) { v, ok := tt.env[name]; return v, ok }})
		cmd, _, _ := root.Find([]string{"status"})
		if err := cmd.ParseFlags([]string{"--config", clitest.WriteTemp(t, "floe.toml", tt.file)}); err != nil {
			t.Fatal(err)
		}
		cmd.SetContext(t.Context())
		err := cmd.PreRunE(cmd, nil)
		if got := cmd.Flag("addr").Value.String(); err == nil && got != tt.want ||
			err != nil && !strings.HasSuffix(err.Error(), tt.want) {
			t.Errorf("%q with %v: address %s, error %v, want %s", tt.file, tt.env, got, err, tt.want)
		}
	}
}

func FuzzSettingsAreAcceptedOrReported(f *testing.F) {
	for _, seed := range []string{"bind = '::'\njoin = []", "[tls]\ncert = 1.5", "a.b = [[true]]", "id = \"\xff\""} {
		f.Add([]byte(seed))
	}
	known := flagsByName(clitest.Process())
	f.Fuzz(func(t *testing.T, text []byte) {
		for key := range parseSettings(clitest.Process(), "f", text).values {
			if known[key] == nil {
				t.Errorf("the unknown key %q was accepted", key)
			}
		}
	})
}

// Each example of the packaged file passes the check with its own addresses, and forms a cluster on loopback addresses.
func TestPackagedExamplesFormClusters(t *testing.T) {
	needs.Time(t)
	packaged, err := os.ReadFile("../../../../../scripts/debian/floe.toml")
	if err != nil {
		t.Fatal(err)
	}
	parts := strings.Split(string(packaged), "\n# Example ")
	if len(parts) != 3 {
		t.Fatalf("the file has %d examples, want 2", len(parts)-1)
	}
	must := func(t *testing.T, args ...string) {
		t.Helper()
		if code, out, errs := clitest.RunPatiently(t, nil, args...); code != 0 {
			t.Fatalf("floe %q: exit code %d\n%s%s", args, code, out, errs)
		}
	}
	certs := t.TempDir()
	must(t, "cert", "ca", "--dir", certs, "--cluster", "plant")
	for _, id := range []string{"n1", "n2", "n3"} {
		must(t, "cert", "node", "--dir", certs, "--id", id)
	}
	key := base64.StdEncoding.EncodeToString(make([]byte, 32))
	if err := os.WriteFile(filepath.Join(certs, "gossip.key"), []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	for i, example := range parts[1:] {
		text := parts[0] + "\n# " + regexp.MustCompile(`(?m)^#(\w)`).ReplaceAllString(example, "$1")
		text = strings.ReplaceAll(text, "/etc/floe", certs)
		t.Run(fmt.Sprint("example", i+1), func(t *testing.T) {
			t.Parallel()
			must(t, "config", "check", clitest.WriteTemp(t, "floe.toml", strings.ReplaceAll(text, "/var/lib/floe", t.TempDir())))
			ips := []string{floetest.NewIP(t), floetest.NewIP(t), floetest.NewIP(t)}
			var files []string
			for n, ip := range ips {
				files = append(files, clitest.WriteTemp(t, "floe.toml", strings.NewReplacer(
					`bind = "10.0.0.1"`, `bind = "`+ip+`"`, `"10.0.0.1"`, `"`+ips[0]+`"`, "10.0.0.2", ips[1],
					"10.0.0.3", ips[2], `"n1"`, fmt.Sprintf(`"n%d"`, n+1), "/n1.", fmt.Sprintf("/n%d.", n+1),
					"/var/lib/floe", t.TempDir()).Replace(text)))
			}
			var nodes sync.WaitGroup
			defer nodes.Wait()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			for _, file := range files {
				nodes.Go(func() {
					if code, _, errs := clitest.RunContext(ctx, nil, "start", "--config", file); code != 0 {
						t.Errorf("floe start: exit code %d\n%s", code, errs)
					}
				})
			}
			floetest.Eventually(t, floetest.Patience, func() error {
				if code, _, errs := clitest.RunPatiently(t, nil, "ready", "n3", "--config", files[0]); code != 0 {
					return fmt.Errorf("floe ready n3: %s", errs)
				}
				return nil
			})
		})
	}
}
