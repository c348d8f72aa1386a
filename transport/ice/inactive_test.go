package ice

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/ice/client"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// inactiveLocator responds as IceGrid does for a deployed server that is down.
type inactiveLocator struct{ server.Objects }

func (inactiveLocator) Locate(proto.Identity) server.Servant {
	return (&server.Interface[any]{Operations: map[string]server.Operation[any]{
		"findAdapterById": {Mode: proto.ModeIdempotent, Do: func(_ any, _ context.Context, c *server.Call) error {
			c.In.Bytes()
			return returnProxy(c, proto.Proxy{})
		}},
		"findObjectById": {Mode: proto.ModeIdempotent, Do: func(any, context.Context, *server.Call) error {
			return &proto.UserException{TypeID: typeObjectNotFound}
		}},
	}}).Bind(nil)
}

// The error must not be ErrNotRegistered, which would remove a subscriber instead of retrying it.
func TestAnInactiveAdapterIsStillRegistered(t *testing.T) {
	l := memnet.Listen(t)
	s := server.New(server.Config{Objects: inactiveLocator{}})
	var serving sync.WaitGroup
	serving.Go(func() { s.Serve(l, server.Transport{Name: "tcp"}) })
	defer serving.Wait()
	defer s.Shutdown(t.Context())
	at := proto.Endpoint{Type: proto.EndpointTCP, Host: "127.0.0.1", Port: int32(l.Addr().(*net.TCPAddr).Port)}
	c := client.New(client.Config{ConnectTimeout: patience, Locator: proto.NewProxy(locatorID, at)})
	defer c.Close(t.Context())
	target := proto.NewProxy(obj("", "subscriber"))
	target.AdapterID = "down"
	if _, err := c.Call(t.Context(), &target, "ice_ping", proto.ModeIdempotent, nil, nil); !errors.Is(err, client.ErrNoEndpoint) {
		t.Errorf("got %v, want %v", err, client.ErrNoEndpoint)
	}
}
