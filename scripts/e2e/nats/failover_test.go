package nats

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
)

func TestNATSClientFailsOverWithTLS(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 3, withNATS)
	signed := [][]string{{"client", "--name", "app", "--role", "publish"}}
	for _, n := range c.Nodes {
		signed = append(signed, []string{"node", "--id", n.ID, "--host", n.IP})
	}
	dir := floetest.Certs(t, "demo", signed...)
	for _, n := range c.Nodes {
		n.Start(append(floetest.WithCerts(dir, n.ID), "--bootstrap-expect=3", "--join", c.Peers())...)
	}
	secure := []nats.Option{nats.RootCAs(dir + "/ca.crt"), nats.ClientCert(dir+"/app.crt", dir+"/app.key")}
	// Each attempt is a new connection, because a change of the members would also tell an open one the addresses.
	var client natsClient
	for range 2 {
		floetest.Eventually(t, floetest.Patience, func() error {
			conn, err := dialNATS(c.Nodes[1], secure...)
			if err != nil {
				return err
			}
			if err := conn.Flush(); err != nil || len(conn.Servers()) != 3 {
				conn.Close()
				return fmt.Errorf("the client knows %q; error %v", conn.Servers(), err)
			}
			t.Cleanup(conn.Close)
			client = natsClient{conn, t}
			return nil
		})
	}
	sub := client.sub("news")
	c.Nodes[1].Kill()
	client.waitReconnected()
	client.pub("news", "after the failover")
	sub.expect("after the failover")
}
