package main

import (
	"context"
	"errors"
	"time"
)

// linkVariant is a way to link two floe clusters.
type linkVariant string

const (
	plainLink      linkVariant = "floe, plain"
	tlsLink        linkVariant = "floe, TLS"
	oneAddressLink linkVariant = "floe, one address"
	durableLink    linkVariant = "floe, durable"
)

// unroutedIP has no route in the line's namespace, like the address of a node behind NAT.
const unroutedIP = "10.0.1.1"

// link starts a cluster at each site, and links the topics from east to west. It returns the receiving node.
func (v linkVariant) link(ctx context.Context, r *lineRun, topics ...string) (*siteNode, error) {
	advertise := r.remoteIP()
	if v == oneAddressLink {
		advertise = unroutedIP
	}
	from, to := r.newNode(east), r.newNode(west, "--advertise", advertise)
	if v == tlsLink {
		if err := errors.Join(from.enableTLS(ctx), to.enableTLS(ctx)); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(from.startWithTopics(ctx, v == durableLink), to.startWithTopics(ctx, v == durableLink)); err != nil {
		return nil, err
	}
	if err := from.command(ctx, "clusters", "add", "west", west.address(r.remoteIP(), peerPort)); err != nil {
		return nil, err
	}
	for _, topic := range topics {
		if err := from.command(ctx, "link", topic, "west/"+topic); err != nil {
			return nil, err
		}
	}
	return to, nil
}

func (v linkVariant) measureStream(ctx context.Context, r *lineRun) (sample, error) {
	if _, err := v.link(ctx, r, busyTopic); err != nil {
		return nil, err
	}
	return r.measureLink(ctx)
}

// measureDrain builds a backlog while the receiving node is down. It is too large to drain during the measurement.
func (v linkVariant) measureDrain(ctx context.Context, r *lineRun) (sample, error) {
	to, err := v.link(ctx, r, busyTopic)
	if err != nil {
		return nil, err
	}
	subscriber, err := r.subscribe(ctx, west, busyTopic, "oneway")
	if err != nil {
		return nil, err
	}
	if err := to.kill(); err != nil {
		return nil, err
	}
	backlog := r.offeredRate() * (r.warmUp + r.length + time.Second).Seconds()
	if _, err := r.publishAll(ctx, 0, int(backlog)); err != nil {
		return nil, err
	}
	if err := to.start(ctx); err != nil {
		return nil, err
	}
	return r.steadyState(ctx, subscriber.nextLap)
}

// measureQuietLink measures the latency of one link, and the rate of a saturated link at the same time.
func measureQuietLink(ctx context.Context, r *lineRun) (sample, error) {
	if _, err := plainLink.link(ctx, r, busyTopic, quietTopic); err != nil {
		return nil, err
	}
	const quietRate = 50
	r.length *= 2 // enough events for a p99
	busy, errBusy := r.startStream(ctx, busyTopic, r.offeredRate())
	quiet, errQuiet := r.startStream(ctx, quietTopic, quietRate)
	if err := errors.Join(errBusy, errQuiet); err != nil {
		return nil, err
	}
	s, err := r.steadyState(ctx, func(ctx context.Context) (lap, error) {
		both, errBusy := busy.nextLap(ctx)
		latency, errQuiet := quiet.nextLap(ctx)
		both.p50, both.p99 = latency.p50, latency.p99
		return both, errors.Join(errBusy, errQuiet)
	})
	return sample{p50Millis: s[p50Millis], p99Millis: s[p99Millis], besideRate: s[payloadRate]}, err
}
