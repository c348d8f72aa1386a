package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// stormMessageLimit is the default of Ice.MessageSizeMax, in bytes.
const stormMessageLimit = 1 << 20

// startStorm starts an IceStorm with default settings, and creates the topic. Its proxies name publishedIP.
func (r *lineRun) startStorm(ctx context.Context, at site, publishedIP string) error {
	dir := filepath.Join(r.dir, at.String())
	if err := os.Mkdir(dir, 0o777); err != nil {
		return err
	}
	c, err := r.start("env", "TMPDIR="+dir, filepath.Join("scripts", "peers", "icestorm"), "--until-eof", "--host", nearIP,
		"--port", fmt.Sprint(at.port(clientPort)), "--publish-port", fmt.Sprint(at.port(publishPort)),
		"Publish.PublishedEndpoints="+at.endpoint(publishedIP, publishPort))
	if err != nil {
		return err
	}
	if _, err := c.waitLine(ctx, "ready"); err != nil {
		return err
	}
	_, err = admin(ctx, &server{manager: at.manager()}, "done", waitTimeout, "create", busyTopic)
	return err
}

// linkToStorm starts an IceStorm in the west, and links the server in the east to it.
func (r *lineRun) linkToStorm(ctx context.Context) error {
	if err := r.startStorm(ctx, west, farIP); err != nil {
		return err
	}
	target := fmt.Sprintf("IceStorm/topic.%s:%s", busyTopic, west.endpoint(farIP, clientPort))
	_, err := admin(ctx, &server{manager: east.manager()}, "done", waitTimeout, "link", busyTopic, target, "0")
	return err
}

// floeToStorm measures a link to an IceStorm from a node with the given flags.
func floeToStorm(flags ...string) lineMeasurement {
	return func(ctx context.Context, r *lineRun) (sample, error) {
		from := r.newNode(east, flags...)
		if err := errors.Join(from.startWithTopics(ctx, false), r.linkToStorm(ctx)); err != nil {
			return nil, err
		}
		return r.measureLink(ctx)
	}
}

// measureLosslessStorm raises the rate between two IceStorms in steps, and returns the last step whose events all
// arrived. IceStorm sends all waiting events in one message, and loses them once that exceeds the receiver's limit.
func measureLosslessStorm(ctx context.Context, r *lineRun) (sample, error) {
	if err := errors.Join(r.startStorm(ctx, east, nearIP), r.linkToStorm(ctx)); err != nil {
		return nil, err
	}
	subscriber, err := r.subscribe(ctx)
	if err != nil {
		return nil, err
	}
	var best sample
	received := 0
	for _, megabytes := range []float64{1, 2, 3, 3.5, 4, 4.5, 5, 5.5, 6, 7, 8} {
		rate := megabytes * 1e6 / float64(r.size)
		count := int(rate * r.length.Seconds() / linkSeconds)
		seconds, err := r.publishAll(ctx, rate, count)
		if err != nil {
			return nil, err
		}
		if subscriber.awaitEvents(ctx, received+count, time.Second) != nil {
			break
		}
		received += count
		best = r.between(lap{}, lap{events: float64(count), seconds: seconds})
	}
	if best == nil {
		return nil, errors.New("events were lost at the lowest rate")
	}
	return best, r.checkCrossed(float64(received))
}
