package icebox

import (
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
	iceconfig "floe/transport/ice/config"
)

func writeConfig(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte("IceStorm.TopicManager.Endpoints=tcp -p 1"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestIceConfigurationLeadsOnlyToItsOwnNode(t *testing.T) {
	// Each node runs in the directory of its file, and has the same relative data directory.
	files := []string{writeConfig(t), writeConfig(t)}
	addresses := []string{"127.0.0.1:1", "127.0.0.1:2"}
	find := func(file string) (string, error) {
		plan, err := iceconfig.Load(iceconfig.Input{Files: file})
		if err != nil {
			t.Fatal(err)
		}
		l := &Launch{service: *plan.Services[0], Flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
		l.Flags.String("data", "IceStorm/floe", "")
		address, _, err := Find([]*Launch{l}, file)
		return address, err
	}
	var records []io.Closer
	for i, file := range files {
		t.Chdir(filepath.Dir(file))
		plan, err := iceconfig.Load(iceconfig.Input{Files: "config"})
		if err := errors.Join(err, os.MkdirAll("IceStorm/floe", 0o700)); err != nil {
			t.Fatal(err)
		}
		l := &Launch{service: *plan.Services[0], Config: server.Config{DataDir: "IceStorm/floe"}}
		record, err := l.recordAddress(server.Info{HTTP: addresses[i]})
		if err != nil {
			t.Fatal(err)
		}
		defer record.Close()
		records = append(records, record)
	}
	for i, file := range files {
		if got, err := find(file); got != addresses[i] {
			t.Errorf("file %d leads to %q (%v), want %s", i, got, err, addresses[i])
		}
	}
	records[0].Close()
	if got, err := find(files[0]); err == nil {
		t.Errorf("the file of a stopped node leads to %s", got)
	}
}

func TestTheRecordHasTheCertificateFilesOfAnAPIWithTLS(t *testing.T) {
	t.Chdir("/")
	var l Launch
	if got := l.tlsFiles(); got != nil {
		t.Errorf("without TLS: %v", got)
	}

	l.Config.TLS.CA, l.Config.TLS.Cert, l.Config.TLS.Key = "/etc/ca.crt", "n1.crt", "n1.key"
	want := map[string]string{"tls-ca": "/etc/ca.crt", "tls-cert": "/n1.crt", "tls-key": "/n1.key"}
	if got := l.tlsFiles(); !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}

	l.Config.Insecure = []string{"http"}
	if got := l.tlsFiles(); got != nil {
		t.Errorf("with --insecure http: %v", got)
	}
}
