package event

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// stopProgressInterval is the time between lines of progress while a stopped subscriber writes its backlog.
const stopProgressInterval = time.Second

// printStream prints events as they arrive. When ctx ends, it prints those that still wait at the node, or counts them.
func (p *eventPrinter) printStream(ctx context.Context, to client.Subscription) error {
	streaming, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	outliveInterrupt := context.AfterFunc(ctx, abandon)
	defer outliveInterrupt()
	stream, err := p.Client.SubscribeTo(streaming, to)
	if err != nil {
		return err
	}
	defer stream.Close()
	durable := p.firstDurable(ctx, to.Topics)
	p.lines.failed = stream.Close
	if !p.terminal { // a person who watches wants the prompt back
		outliveInterrupt()
	}
	console.Fprintf(p.Err, "subscribed to %s\n", strings.Join(slices.Concat(to.Topics, to.Patterns), ", "))
	if durable != "" {
		console.Fprintf(p.Err, "note: topic %q is durable, but floe sub gets its events at most once, and only while it runs\n", durable)
	}

	copied := make(chan struct{})
	stopped := make(chan error, 1)
	cancelStop := context.AfterFunc(ctx, func() { stopped <- stopStream(streaming, stream, copied) })
	defer cancelStop()
	err = p.copyStream(stream)
	close(copied)
	if ctx.Err() == nil {
		return err
	}
	stopErr := <-stopped
	if complete := err == nil; complete || p.terminal {
		return nil
	}
	if stopErr != nil {
		return p.printLine(api.Event{Gap: "stopped without the events that waited at the node: " + stopErr.Error()})
	}
	return p.printLine(api.Event{Missed: stream.Left()})
}

// policyTimeout limits how long the note about a durable topic may delay the events.
const policyTimeout = time.Second

// firstDurable returns the first of the topics that is durable, or "" if there is none or no node tells in time. It
// reads a local replica, because a subscription needs no quorum.
func (p *eventPrinter) firstDurable(ctx context.Context, topics []string) string {
	config := p.Config
	config.Stale, config.OnStale = true, nil
	local := client.New(config)
	defer local.Close()
	ctx, cancel := context.WithTimeout(ctx, policyTimeout)
	defer cancel()
	for _, name := range topics {
		if topic, err := local.Topic(ctx, name); err == nil && topic.Policy.Durable {
			return name
		}
	}
	return ""
}

// stopStream makes the node end a stream after its backlog. It closes the stream if that fails, at another interrupt,
// or when copied is closed.
func stopStream(ctx context.Context, stream *client.Stream, copied <-chan struct{}) error {
	defer stream.Close()
	ctx, release := command.UntilNextInterrupt(ctx)
	defer release()
	if err := stream.Stop(ctx); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-copied:
	}
	return nil
}

// copyStream prints events up to the limit or the end of the stream.
func (p *eventPrinter) copyStream(stream *client.Stream) error {
	var shown time.Time
	for !p.reachedLimit() {
		ev, err := stream.Next()
		if err == io.EOF { // not errors.Is: a broken connection may wrap io.EOF
			return nil
		}
		if err != nil {
			return err
		}
		if err := p.printLine(ev); err != nil {
			return err
		}
		if left := stream.Left(); left > 0 && time.Since(shown) >= stopProgressInterval {
			p.notice("stopping: " + api.Plural(int(left), "event") + " left to write; press Ctrl-C again to stop now")
			shown = time.Now()
		}
	}
	return nil
}
