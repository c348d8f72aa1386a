package federation

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"
)

func TestOnlyAnUnknownCAGetsTheAdviceToAddIt(t *testing.T) {
	const alertUnknownCA = 48
	for alert, want := range map[tls.AlertError]string{
		alertBadCertificate: "revoked", alertExpiredCertificate: "renew", alertUnknownCA: "--clusters-ca",
	} {
		if err := explainTrust(&net.OpError{Op: "remote error", Err: alert}); !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
