package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"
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

func subscribe(ctx context.Context, s *server, topic, mode string, n int) (subscriberGroup, error) {
	var all subscriberGroup
	for range n {
		c, err := startChild(icepeer, "subscribe", "--manager", s.manager, "--topic", topic, "--mode", mode,
			"--print", "summary", "--until-eof")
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
	if err := c.wait(ctx, secondsToDuration(l.seconds)+waitTimeout); err != nil {
		return publishResult{}, err
	}
	line, err := c.waitLine(ctx, "published")
	f := fields(line)
	return publishResult{events: f["acked"], seconds: f["seconds"]}, err
}
