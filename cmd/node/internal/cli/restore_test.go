package cli

import (
	"slices"
	"strings"
	"testing"
)

func TestRestoreNoticesAnOriginalWithTLS(t *testing.T) {
	dir := makeCerts(t, "n1")
	_, address := start(t, tlsFlags(dir, "n1")...)
	credentials := []string{"--tls-ca", dir + "/ca.crt", "--tls-cert", dir + "/n1.crt", "--tls-key", dir + "/n1.key"}
	mustRun(t, address, append([]string{"backup", dir + "/b"}, credentials...)...)
	for want, flags := range map[string][]string{"is running": credentials, "may be running": nil} {
		code, out, errs := runFloeAt(t, nil, slices.Concat([]string{"restore", dir + "/b", "--data", t.TempDir()}, flags)...)
		if code != 0 || !strings.Contains(out, want) || !strings.Contains(out, "in standby") {
			t.Errorf("exit code %d, stdout %q, stderr %q; want %q and a standby", code, out, errs, want)
		}
	}
}
