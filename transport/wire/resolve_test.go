package wire

import (
	"context"
	"net"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
)

func TestRedialOpensANewConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, client := openPort(t, Config{}), openPort(t, Config{}).Client()
		server.Serve(func(_ context.Context, from net.Addr, method string, _ []byte) ([]byte, error) {
			if method == "redial" {
				client.Redial(server.Advertised())
			}
			return []byte(from.String()), nil
		})
		source := func(method string) string {
			reply, err := client.Call(within(t, time.Minute), server.Advertised(), method, nil)
			if err != nil {
				t.Fatal(err)
			}
			return string(reply)
		}
		first, inFlight, second := source("m"), source("redial"), source("m")
		client.Redial(server.Advertised())
		if third := source("m"); inFlight != first || second == first || third == second {
			t.Errorf("calls came from %s, %s, %s and %s", first, inFlight, second, third)
		}
	})
}
