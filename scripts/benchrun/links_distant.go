package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"floe/transport/rmr/proto"
)

// measureDistantSubscriber measures a durable subscriber in the west of a node in the east, without a link.
func measureDistantSubscriber(ctx context.Context, r *lineRun) (sample, error) {
	if err := r.newNode(east).startWithTopics(ctx, true); err != nil {
		return nil, err
	}
	subscriber, err := r.subscribe(ctx, east, busyTopic, "oneway",
		"--endpoints", west.endpoint(nearIP, subscriberPort), "--published", west.endpoint(farIP, subscriberPort))
	if err != nil {
		return nil, err
	}
	if _, err := r.startPublisher(busyTopic, r.offeredRate(), 0); err != nil {
		return nil, err
	}
	return r.steadyState(ctx, subscriber.nextLap)
}

// measureHandOver times "floe leave" of a node in the east, whose backlog moves to the other member in the west. The
// subscriber takes no events until then, and must get all of them afterwards.
func measureHandOver(ctx context.Context, r *lineRun) (sample, error) {
	if err := r.newNode(west, "--advertise", farIP).startWithTopics(ctx, false); err != nil {
		return nil, err
	}
	subscriber, err := r.subscribe(ctx, west, busyTopic, "oneway", "--endpoints", west.endpoint(nearIP, subscriberPort),
		"--hold", "--qos", "retryCount=-1")
	if err != nil {
		return nil, err
	}
	giver := r.newNode(east, "--advertise", farIP, "--ice-published", east.address(nearIP, clientPort),
		"--non-voter", "--join", west.address(farIP, peerPort))
	if err := giver.start(ctx); err != nil {
		return nil, err
	}
	hasJoined := func(ctx context.Context, _ string) error { return giver.command(ctx, "topics") }
	if err := await(ctx, giver.child, hasJoined, giver.httpAddress()); err != nil {
		return nil, err
	}
	count := int(16e6*r.length.Seconds()/linkSeconds) / r.size
	if _, err := r.publishAll(ctx, 0, count); err != nil {
		return nil, err
	}
	begin := time.Now()
	if err := giver.command(ctx, "leave"); err != nil {
		return nil, err
	}
	moved := lap{events: float64(count), seconds: time.Since(begin).Seconds()}
	if err := r.checkCrossed(moved.events); err != nil {
		return nil, err
	}
	fmt.Fprintln(subscriber.stdin, "activate")
	return r.between(lap{}, moved), subscriber.awaitEvents(ctx, count, waitTimeout)
}

// measureDistantRelay sends RMR messages through a node in the east to an application in the west.
func measureDistantRelay(ctx context.Context, r *lineRun) (sample, error) {
	node := r.newNode(east)
	if err := node.start(ctx); err != nil {
		return nil, err
	}
	routes := filepath.Join(r.dir, "routes")
	if err := os.WriteFile(routes, []byte(tableTo(west.address(farIP, subscriberPort))), 0o666); err != nil {
		return nil, err
	}
	if err := node.command(ctx, "routes", "load", routes); err != nil {
		return nil, err
	}
	source := []byte(east.address(nearIP, subscriberPort))
	message, err := proto.Append(nil,
		&proto.Message{Type: mtype, SubID: proto.NoSubID, Src: source, SrcIP: source, Payload: make([]byte, r.size)})
	if err != nil {
		return nil, err
	}
	return r.measureTCP(ctx, east.address(nearIP, publishPort), message)
}
