package server

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestSendTimeoutIsAWorkersTimeToAcknowledge(t *testing.T) {
	config := singleNodeConfig(t, map[string]string{"peer": ":0", "http": ":0", "nats": ":0"})
	config.SendTimeout = 200 * time.Millisecond
	config.SpoolBytes = 64 << 20
	n := runConfiguredNode(t, config)
	c := client.New(client.Config{Addresses: []string{n.Info().HTTP}, Timeout: floetest.Patience})
	defer c.Close()
	floetest.Eventually(t, floetest.Patience, func() error {
		_, err := c.SetPolicy(t.Context(), api.Policy{Pattern: "orders", Durable: true})
		return err
	})
	_, err := c.Create(t.Context(), "orders")
	err = errors.Join(err, c.AddGroup(t.Context(), "orders", "billing"), c.Publish(t.Context(), api.Publish{Topic: "orders", Text: "job"}))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := nats.Connect(n.Info().Listeners["nats"], nats.NoReconnect(), nats.Timeout(floetest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	worker, err := conn.QueueSubscribeSync("orders", "billing")
	if err != nil {
		t.Fatal(err)
	}
	for _, attempt := range []string{"first attempt", "repeat"} {
		_, err := worker.NextMsg(20 * time.Second) // a third of the default timeout
		if err != nil {
			t.Fatalf("%s: %v", attempt, err)
		}
	}
}
