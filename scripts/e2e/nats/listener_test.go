package nats

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
)

func TestNATSClientOverTheLimitIsTold(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS, "--nats-max-connections=1")
	first := connectNATS(t, n)
	if _, err := dialNATS(n); err == nil || !strings.Contains(err.Error(), nats.MAX_CONNECTIONS_ERR) {
		t.Errorf("second client: error = %v, want %s", err, nats.MAX_CONNECTIONS_ERR)
	}
	first.flush()
}
