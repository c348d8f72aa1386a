package certs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOversizedCertificateAndKeyFilesAreRefused(t *testing.T) {
	empty, huge := filepath.Join(t.TempDir(), "empty"), filepath.Join(t.TempDir(), "huge")
	for name, size := range map[string]int{empty: 0, huge: maxFileSize + 1} {
		if err := os.WriteFile(name, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	_, asCA := ReadCertificates(huge)
	_, asChain := readKeyPair(huge, empty, "")
	_, asKey := readKeyPair(empty, huge, "")

	for use, err := range map[string]error{"CA": asCA, "chain": asChain, "key": asKey} {
		if err == nil || !strings.Contains(err.Error(), huge+": more than") {
			t.Errorf("as the %s: got %v, want a refusal by size", use, err)
		}
	}
}
