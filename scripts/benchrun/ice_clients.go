package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	iceclient "floe/transport/ice/client"
	"floe/transport/ice/proto"
)

// icepeer is the C++ Ice client that acts as publisher, subscriber and administrator.
var icepeer = filepath.Join("scripts", "peers", "out", "icepeer")

// admin runs "icepeer admin" with args and returns the first line of output that starts with word.
func admin(ctx context.Context, s *server, word string, limit time.Duration, args ...string) (string, error) {
	c, err := startChild(icepeer, append([]string{"admin", "--manager", s.manager, "--timeout", "60000"}, args...)...)
	if err != nil {
		return "", err
	}
	defer c.stop()
	if err := c.wait(ctx, limit); err != nil {
		return "", err
	}
	return c.waitLine(ctx, word)
}

// topicProxy returns a topic's proxy, which another server needs in order to link to the topic.
func topicProxy(ctx context.Context, s *server, topic string) (string, error) {
	line, err := admin(ctx, s, "topic", waitTimeout, "proxies", topic)
	return strings.TrimPrefix(line, "topic "), err
}

// subscriberGroup holds the subscribers of a run. Each is a separate process.
type subscriberGroup []*child

func subscribe(ctx context.Context, s *server, topic, mode string, n int, options ...string) (subscriberGroup, error) {
	args := []string{"subscribe", "--manager", s.manager, "--topic", topic, "--mode", mode, "--print", "summary", "--until-eof"}
	args = append(args, options...)
	var all subscriberGroup
	for range n {
		c, err := startChild(icepeer, args...)
		if err != nil {
			return nil, errors.Join(err, all.close())
		}
		all = append(all, c)
	}
	for _, c := range all {
		if _, err := c.waitLine(ctx, "ready"); err != nil {
			return nil, errors.Join(err, all.close())
		}
	}
	return all, nil
}

// summaries stops the subscribers and returns their summaries.
func (a subscriberGroup) summaries(ctx context.Context) ([]subscriberSummary, error) {
	for _, c := range a {
		c.terminate()
	}
	var out []subscriberSummary
	for _, c := range a {
		line, err := c.waitLine(ctx, "summary")
		if err != nil {
			return nil, err
		}
		r, err := parseSummary(line)
		if err != nil {
			return nil, err
		}
		out = append(out, r)
	}
	return out, nil
}

func (a subscriberGroup) close() error {
	var errs []error
	for _, c := range a {
		errs = append(errs, c.stop())
	}
	return errors.Join(errs...)
}

func (a subscriberGroup) pids() []int {
	var pids []int
	for _, c := range a {
		pids = append(pids, c.cmd.Process.Pid)
	}
	return pids
}

// publishResult holds the number of events that the publishers sent, and how long that took.
type publishResult struct{ events, seconds float64 }

// publish runs the load's publishers and waits for them to finish.
func publish(ctx context.Context, s *server, topic string, l load) (publishResult, error) {
	c, err := startChild(icepeer, "publish", "--manager", s.manager, "--topic", topic, "--mode", l.publisherMode(),
		"--size", fmt.Sprint(l.size), "--rate", fmt.Sprint(l.rate), "--threads", fmt.Sprint(l.publishers),
		"--count", fmt.Sprint(l.count), "--seconds", fmt.Sprint(l.seconds), "--timeout", "60000", "--until-eof")
	if err != nil {
		return publishResult{}, err
	}
	defer c.stop()
	return awaitPublisher(ctx, c, secondsToDuration(l.seconds)+waitTimeout)
}

// awaitPublisher waits for "icepeer publish" to exit, and returns its result.
func awaitPublisher(ctx context.Context, c *child, limit time.Duration) (publishResult, error) {
	if err := c.wait(ctx, limit); err != nil {
		return publishResult{}, err
	}
	line, err := c.waitLine(ctx, "published")
	f := fields(line)
	return publishResult{events: f["acked"], seconds: f["seconds"]}, err
}

// fields parses the name-number pairs in a line such as "published 3 acked 3 errors 0 seconds 0.5". It skips words that
// are not followed by a number.
func fields(line string) map[string]float64 {
	out := map[string]float64{}
	words := strings.Fields(line)
	for i := 0; i+1 < len(words); {
		v, err := strconv.ParseFloat(words[i+1], 64)
		if err != nil {
			i++
			continue
		}
		out[words[i]] = v
		i += 2
	}
	return out
}

// subscriberSummary holds the statistics that one subscriber prints on exit.
type subscriberSummary struct {
	count, dup float64
	seconds    float64 // from publishing the first event to receiving the last
	p50, p99   float64 // in ns
}

// parseSummary parses "summary TOPIC count N dup N ... seconds S". TOPIC must not contain spaces.
func parseSummary(line string) (subscriberSummary, error) {
	rest, ok := strings.CutPrefix(line, "summary ")
	_, rest, more := strings.Cut(rest, " ")
	f := fields(rest)
	if _, counted := f["count"]; !ok || !more || !counted {
		return subscriberSummary{}, fmt.Errorf("invalid subscriber summary: %q", line)
	}
	return subscriberSummary{count: f["count"], dup: f["dup"], seconds: f["seconds"], p50: f["p50"], p99: f["p99"]}, nil
}

// addSubscriber subscribes a proxy to a topic of floe without starting a process.
func addSubscriber(ctx context.Context, ice *iceclient.Client, manager proto.Proxy, topic string,
	subscriber proto.Proxy, qos map[string]string) error {
	_, err := subscribeProxy(ctx, ice, manager, topic, subscriber, qos)
	return err
}

// subscribeProxy is like addSubscriber, and returns the publisher that reaches only this subscriber.
func subscribeProxy(ctx context.Context, ice *iceclient.Client, manager proto.Proxy, topic string,
	subscriber proto.Proxy, qos map[string]string) (proto.Proxy, error) {
	manager.Identity.Name = "topic." + topic
	params, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	params = proto.AppendProxy(proto.AppendStringDict(params, qos), &subscriber, proto.Encoding11)
	reply, err := ice.Call(ctx, &manager, "subscribeAndGetPublisher", proto.ModeNormal, nil,
		proto.EndEncapsulation(params, start))
	if err = errors.Join(err, reply.Err()); err != nil {
		return proto.Proxy{}, err
	}
	d, err := proto.OpenEncapsulation(reply.Encaps)
	if err != nil {
		return proto.Proxy{}, err
	}
	publisher := d.Proxy()
	return publisher, d.Finish()
}
