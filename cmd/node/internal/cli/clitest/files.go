package clitest

import (
	"os"
	"path/filepath"
	"testing"
)

// WriteTree returns a new directory with the given files.
func WriteTree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// WriteTemp writes a file in a new directory, and returns its path.
func WriteTemp(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// MakeCerts creates a CA, a certificate for each node id, and a gossip key in the file "secret".
func MakeCerts(t *testing.T, ids ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	commands := [][]string{{"ca", "--cluster", "demo"}}
	for _, id := range ids {
		commands = append(commands, []string{"node", "--id", id})
	}
	for _, args := range commands {
		if code, _, errs := RunCancelled(t, nil, append([]string{"cert", "--dir", dir}, args...)...); code != 0 {
			t.Fatal(errs)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte("YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE="), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TLSFlags returns the flags that start node id with the files from MakeCerts.
func TLSFlags(dir, id string) []string {
	return []string{"--metrics", "127.0.0.1:0", "--tls-ca", dir + "/ca.crt", "--tls-cert", dir + "/" + id + ".crt", "--tls-key", dir + "/" + id + ".key", "--gossip-key-file", dir + "/secret"}
}
