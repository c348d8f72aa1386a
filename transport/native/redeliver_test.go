package native

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

func TestRedeliverTakesTheLargestNATSMessageButKeepsALimit(t *testing.T) {
	for _, headers := range []int{0, 1000} {
		virtual.Test(t, func(t *testing.T) {
			n := startGroupCluster(t, 1, 0).nodes[0]
			to := delivery.Recipient{Identity: n.config.Cluster.View().Graph.Topic("orders").Subscriptions[0].Identity}
			m := Message{Context: map[string]string{"floe.id": strings.Repeat("1", 40)}}
			room := n.config.MessageSizeMax
			for i := range headers {
				name, value := fmt.Sprintf("%0300d", i), strings.Repeat("v", 300)
				m.Context[name] = value
				room -= len(name + ":" + value + "\r\n")
			}
			m.Data = make([]byte, room)
			err := n.Redeliver(t.Context(), "orders", to, m)
			if err != nil {
				t.Errorf("%d headers: %v", headers, err)
			}
			m.Data = make([]byte, room+2<<10)
			err = n.Redeliver(t.Context(), "orders", to, m)
			if !errors.As(err, new(*TooLarge)) {
				t.Errorf("%d headers and 2 KiB too much: %v", headers, err)
			}
			if offered := n.hub.Total().Offered; offered != 1 {
				t.Errorf("%d headers: the group got %d events", headers, offered)
			}
		})
	}
}
