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

// startGateway starts a nats-server with a gateway to the other site.
func (r *lineRun) startGateway(ctx context.Context, at site) error {
	binary, err := peers.NATSServerProgram()
	if err != nil {
		return err
	}
	address, path := at.address(nearIP, natsPort), filepath.Join(r.dir, at.String()+".conf")
	config := fmt.Sprintf("listen: %q\ngateway {name: %s, listen: %q, advertise: %q, gateways: [{name: %s, url: %q}]}\n",
		address, at, at.address(nearIP, peerPort), at.address(r.remoteIP(), peerPort),
		at.other(), "nats://"+at.other().address(r.remoteIP(), peerPort))
	if err := os.WriteFile(path, []byte(config), 0o666); err != nil {
		return err
	}
	c, err := r.start(binary, "--config", path)
	if err != nil {
		return err
	}
	return await(ctx, c, listens, address)
}

func measureGateway(ctx context.Context, r *lineRun) (sample, error) {
	if err := errors.Join(r.startGateway(ctx, west), r.startGateway(ctx, east)); err != nil {
		return nil, err
	}
	return r.measureNATS(ctx)
}

// measureNATS measures the row's load with NATS clients, whichever servers the sites have.
func (r *lineRun) measureNATS(ctx context.Context) (sample, error) {
	stream, err := r.startNATSStream(ctx, r.busyTopics(), r.size, r.offeredRate())
	if err != nil {
		return nil, err
	}
	return r.steadyState(ctx, stream.nextLap)
}

func (r *lineRun) connectNATS(at site) (*nats.Conn, error) {
	conn, err := nats.Connect(at.address(nearIP, natsPort), nats.NoReconnect()) // it would dial outside the namespace
	if err == nil {
		r.atEnd(conn.Close)
	}
	return conn, err
}

// startNATSStream subscribes in the west, and publishes in the east until the round ends, on each subject in turn.
func (r *lineRun) startNATSStream(ctx context.Context, subjects []string, size int, rate float64) (*stampedStream, error) {
	to, errTo := r.connectNATS(west)
	from, errFrom := r.connectNATS(east)
	if err := errors.Join(errTo, errFrom); err != nil {
		return nil, err
	}
	stream := newStampedStream(len(subjects), rate)
	for _, subject := range subjects {
		subscription, err := to.Subscribe(subject, func(m *nats.Msg) { stream.receive(m.Data) })
		if err == nil {
			err = subscription.SetPendingLimits(-1, -1)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := awaitPath(from, to); err != nil {
		return nil, err
	}
	var publisher sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	r.atEnd(publisher.Wait)
	r.atEnd(cancel)
	publisher.Go(func() {
		stream.publish(ctx, make([]byte, size), func(lane int, b []byte) error { return from.Publish(subjects[lane], b) })
	})
	return stream, nil
}

// awaitPath waits until messages of one client reach the subscriptions of the other.
func awaitPath(from, to *nats.Conn) error {
	probe, err := to.SubscribeSync(probeTopic)
	if err != nil {
		return err
	}
	for begin := time.Now(); time.Since(begin) < waitTimeout; {
		if err := from.Publish(probeTopic, nil); err != nil {
			return err
		}
		if _, err := probe.NextMsg(100 * time.Millisecond); err == nil {
			return nil
		}
	}
	return errors.New("no message reaches the other site")
}
