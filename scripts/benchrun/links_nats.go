package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/peers"
)

// startGateway starts a nats-server with a gateway to the other site, and returns a client of it.
func (r *lineRun) startGateway(ctx context.Context, at site) (*nats.Conn, error) {
	binary, err := peers.NATSServerProgram()
	if err != nil {
		return nil, err
	}
	address, path := at.address(nearIP, clientPort), filepath.Join(r.dir, at.String()+".conf")
	config := fmt.Sprintf("listen: %q\ngateway {name: %s, listen: %q, advertise: %q, gateways: [{name: %s, url: %q}]}\n",
		address, at, at.address(nearIP, peerPort), at.address(farIP, peerPort),
		at.other(), "nats://"+at.other().address(farIP, peerPort))
	if err := os.WriteFile(path, []byte(config), 0o666); err != nil {
		return nil, err
	}
	c, err := r.start(binary, "--config", path)
	if err != nil {
		return nil, err
	}
	if err := await(ctx, c, listens, address); err != nil {
		return nil, err
	}
	conn, err := nats.Connect(address, nats.NoReconnect()) // it would dial outside the namespace
	if err == nil {
		r.atEnd(conn.Close)
	}
	return conn, err
}

func measureGateway(ctx context.Context, r *lineRun) (sample, error) {
	to, errTo := r.startGateway(ctx, west)
	from, errFrom := r.startGateway(ctx, east)
	if err := errors.Join(errTo, errFrom); err != nil {
		return nil, err
	}
	stream := &stampedStream{begin: time.Now()}
	subscription, err := to.Subscribe(busyTopic, func(m *nats.Msg) { stream.receive(m.Data) })
	if err != nil {
		return nil, err
	}
	if err := errors.Join(subscription.SetPendingLimits(-1, -1), awaitGateway(from, to)); err != nil {
		return nil, err
	}
	var publisher sync.WaitGroup
	defer publisher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	publisher.Go(func() {
		stream.publish(ctx, make([]byte, r.size), r.offeredRate(), func(b []byte) error { return from.Publish(busyTopic, b) })
	})
	return r.steadyState(ctx, stream.nextLap)
}

// awaitGateway waits until messages of one client reach the subscriptions of the other.
func awaitGateway(from, to *nats.Conn) error {
	probe, err := to.SubscribeSync(quietTopic)
	if err != nil {
		return err
	}
	for begin := time.Now(); time.Since(begin) < waitTimeout; {
		if err := from.Publish(quietTopic, nil); err != nil {
			return err
		}
		if _, err := probe.NextMsg(20 * time.Millisecond); err == nil {
			return nil
		}
	}
	return errors.New("the gateway carries no messages")
}
