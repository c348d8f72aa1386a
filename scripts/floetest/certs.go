package floetest

import (
	"os"
	"path/filepath"
	"testing"
)

// Certs creates a CA for the named cluster, a gossip encryption key, and one certificate for each list of "floe cert"
// arguments in signed. It returns the directory that holds them.
func Certs(t testing.TB, cluster string, signed ...[]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, args := range append([][]string{{"ca", "--cluster", cluster}}, signed...) {
		if o := Floe(t, append([]string{"cert", args[0], "--dir", dir}, args[1:]...)...); o.Exit != 0 {
			t.Fatal(o)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// WithCerts returns the flags that make a node use the TLS files and the gossip key in a directory from [Certs].
func WithCerts(dir, id string) []string {
	return []string{"--tls-ca", filepath.Join(dir, "ca.crt"), "--tls-cert", filepath.Join(dir, id+".crt"), "--tls-key", filepath.Join(dir, id+".key"), "--gossip-key-file", filepath.Join(dir, "secret")}
}
