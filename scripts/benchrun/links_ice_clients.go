package main

import (
	"context"
	"fmt"
	"time"
)

// These topics exist at both sites.
const (
	busyTopic  = "busy"  // carries a row's events
	probeTopic = "probe" // shows that the sites are connected
)

// publishBatchBytes is the payload of a publisher's batch. Batches leave more of the machine to the servers.
const publishBatchBytes = 16 << 10

// manager returns the proxy with which the site's own clients reach its topic manager.
func (s site) manager() string { return "IceStorm/TopicManager:" + s.endpoint(nearIP, clientPort) }

// siteSubscriber is an icepeer that has subscribed at a site.
type siteSubscriber struct{ *child }

// subscribe starts a oneway subscriber of busyTopic in the west.
func (r *lineRun) subscribe(ctx context.Context) (siteSubscriber, error) {
	c, err := r.start(icepeer, "subscribe", "--manager", west.manager(), "--topic-endpoints", west.endpoint(nearIP, clientPort),
		"--topic", busyTopic, "--mode", "oneway", "--print", "summary", "--until-eof")
	if err == nil {
		_, err = c.waitLine(ctx, "ready")
	}
	return siteSubscriber{c}, err
}

// nextLap is a lapTimer.
func (s siteSubscriber) nextLap(ctx context.Context) (lap, error) {
	fmt.Fprintln(s.stdin, "lap") // waitLine reports a subscriber that has exited
	line, err := s.waitLine(ctx, "summary")
	f := fields(line)
	if f["dup"] > 0 || f["inversions"] > 0 {
		return lap{}, fmt.Errorf("events arrived twice or out of order: %s", line)
	}
	return lap{events: f["count"], missing: f["gaps"], seconds: f["seconds"]}, err
}

// awaitEvents waits until the subscriber has received count events in all.
func (s siteSubscriber) awaitEvents(ctx context.Context, count int, limit time.Duration) error {
	fmt.Fprintln(s.stdin, "await", count)
	_, err := s.waitLineWithin(ctx, "received", limit)
	return err
}

// startPublisher publishes in the east. A rate or count of 0 means no limit.
func (r *lineRun) startPublisher(rate float64, count int) (*child, error) {
	return r.start(icepeer, "publish", "--manager", east.manager(), "--publisher-kind", "local", "--topic", busyTopic,
		"--mode", "batch", "--batch", fmt.Sprint(publishBatchBytes/r.size), "--size", fmt.Sprint(r.size),
		"--rate", fmt.Sprint(rate), "--count", fmt.Sprint(count), "--until-eof")
}

// publishAll publishes count events, and returns how many seconds that took.
func (r *lineRun) publishAll(ctx context.Context, rate float64, count int) (float64, error) {
	c, err := r.startPublisher(rate, count)
	if err != nil {
		return 0, err
	}
	if err := c.wait(ctx, r.length*2+waitTimeout); err != nil {
		return 0, err
	}
	line, err := c.waitLine(ctx, "published")
	return fields(line)["seconds"], err
}

// measureLink measures the row's load on the link of busyTopic.
func (r *lineRun) measureLink(ctx context.Context) (sample, error) {
	subscriber, err := r.subscribe(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := r.startPublisher(r.offeredRate(), 0); err != nil {
		return nil, err
	}
	return r.steadyState(ctx, subscriber.nextLap)
}
