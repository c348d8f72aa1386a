package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"floe/transport/http/client"
)

// openStream returns the lines of an event stream that follow its confirmation. It lasts until ctx is done.
func openStream(ctx context.Context, s *server, query string) (*bufio.Scanner, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.http+"/v1/events?"+query, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = response.Body.Close() })

	lines := bufio.NewScanner(response.Body)
	lines.Buffer(make([]byte, 256<<10), 1<<20)
	if lines.Scan(); response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET /v1/events?%s: %s", query, lines.Text())
	}
	return lines, nil
}

// countLines counts the lines of an event stream that have a field, until ctx is done.
func countLines(ctx context.Context, s *server, query, field string, sink *natsSink) error {
	lines, err := openStream(ctx, s, query)
	if err != nil {
		return err
	}
	go func() {
		for name := []byte(`"` + field + `":`); lines.Scan(); {
			if bytes.Contains(lines.Bytes(), name) {
				sink.count.Add(1)
			}
		}
	}()
	return nil
}

// manyReaders delivers the events of a NATS publisher to 100 readers.
type manyReaders struct {
	query        string // topic or match
	size, events int
}

func (l manyReaders) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return onOneNode(ctx, b, func(ctx context.Context, f *natsFleet) (sample, error) {
		publish, err := throughNATS(ctx, b, f, slices.Repeat([][]byte{textPayload(l.size)}, l.events))
		sinks := make([]*natsSink, 100)
		for i := 0; i < len(sinks) && err == nil; i++ {
			sinks[i] = new(natsSink)
			if kind.name == reference {
				err = countMessages(f, benchTopic, false, sinks[i])
			} else {
				err = countLines(ctx, f.servers[0], l.query+"="+benchTopic, "event", sinks[i])
			}
		}
		if err != nil {
			return nil, err
		}
		return measureDeliveries(ctx, f, sinks, l.events*len(sinks), publish)
	})
}

// printing lets a command write the events of a NATS publisher to a file, and times it until its exit.
type printing struct {
	size, events int
	json         bool
}

func (l printing) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return onOneNode(ctx, b, func(ctx context.Context, f *natsFleet) (sample, error) {
		ctx, cancel := context.WithTimeout(ctx, drainLimit)
		defer cancel()
		node, count := f.servers[0], strconv.Itoa(l.events)
		cmd := exec.CommandContext(ctx, b.floePath, "sub", benchTopic, "--count", count, "--addr", node.http, "--json="+strconv.FormatBool(l.json))
		if kind.name == reference {
			cmd = exec.CommandContext(ctx, natsCLI, "sub", benchTopic, "--raw", "--count", count, "--no-context", "--server", node.nats)
		}

		out, err := os.Create(filepath.Join(f.dir, "events"))
		if err != nil {
			return nil, err
		}
		defer out.Close()
		cmd.Stdout = out
		publish, err := throughNATS(ctx, b, f, slices.Repeat([][]byte{textPayload(l.size)}, l.events))
		if err != nil {
			return nil, err
		}
		if err := cmd.Start(); err != nil {
			return nil, err
		}
		seconds, err := publishAndWait(ctx, f, cmd, benchTopic, publish)
		if err != nil {
			return nil, err
		}

		written, err := os.ReadFile(out.Name())
		lines := float64(bytes.Count(written, []byte("\n")))
		return sample{delivered: lines / seconds, loss: 100 * (1 - lines/float64(l.events))}, err
	})
}

// publishAndWait publishes once the command has subscribed. It has ended when publishAndWait returns.
func publishAndWait(ctx context.Context, f *natsFleet, cmd *exec.Cmd, topic string, publish func() error) (seconds float64, err error) {
	c := goClient(ctx, f)
	subscribed := func(ctx context.Context, _ string) error {
		subscribers, err := c.Clients(ctx, client.ClientsQuery{Match: topic})
		if err == nil && subscribers.Total == 0 {
			err = errors.New("the command has not subscribed")
		}
		return err
	}

	err = await(ctx, f.servers[0].child, subscribed, f.servers[0].http)
	begin := time.Now()
	if err == nil {
		err = publish()
	}
	if err != nil {
		_ = cmd.Process.Kill() // the first error says more
	}
	err = errors.Join(err, cmd.Wait())
	return time.Since(begin).Seconds(), err
}
