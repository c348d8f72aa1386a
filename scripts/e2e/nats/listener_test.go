package nats

import (
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
)

func TestNATSClientOverTheLimitIsTold(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS, "--nats-max-connections=1")
	first := connectNATS(t, n)
	natsRefuses(t, n, nats.MAX_CONNECTIONS_ERR)
	first.flush()
}

func TestNATSClientOverTheLimitIsToldOverTLS(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1", withNATS, "--nats-max-connections=1")
	dir := floetest.Certs(t, "demo", []string{"node", "--id", "n1", "--host", n.IP},
		[]string{"client", "--name", "reader", "--role", "read"})
	n.Start(floetest.WithCerts(dir, "n1")...)
	options := []nats.Option{nats.RootCAs(dir + "/ca.crt"), nats.ClientCert(dir+"/reader.crt", dir+"/reader.key")}
	floetest.Eventually(t, floetest.Patience, func() error {
		first, err := dialNATS(n, options...)
		if err == nil {
			t.Cleanup(first.Close)
		}
		return err
	})
	natsRefuses(t, n, nats.MAX_CONNECTIONS_ERR, options...)
}
