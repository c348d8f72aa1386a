package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

const benchTopic = "bench"

// onOneNode calls measure with a new node that has benchTopic.
func onOneNode(ctx context.Context, b *bench, measure func(context.Context, *natsFleet) (sample, error)) (sample, error) {
	return natsCluster{nodes: 1}.with(ctx, b, system{name: "floe"}, []string{benchTopic}, func(f *natsFleet) (sample, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		return measure(ctx, f)
	})
}

// measureDeliveries calls publish, and waits until the sinks have got what is due.
func measureDeliveries(ctx context.Context, f *natsFleet, sinks []*natsSink, due int, publish func() error) (sample, error) {
	runtime.GC() // the previous run must not affect this one
	before, err := f.cpu()
	begin := time.Now()
	if err := errors.Join(err, publish()); err != nil {
		return nil, err
	}
	return natsSample(ctx, f, sinks, float64(due), begin, before, nil)
}

// textPayload returns one line of words.
func textPayload(size int) []byte {
	return bytes.Repeat([]byte("sensor 17 reads 20.5 degrees; "), size)[:size]
}

// httpPublishing sends equal events at full speed to one NATS subscriber.
type httpPublishing struct {
	way          publishingWay
	size, events int
}

// publishingWay prepares a publisher, and returns the function that runs it.
type publishingWay struct {
	name    string
	prepare func(ctx context.Context, b *bench, f *natsFleet, payloads [][]byte) (publish func() error, err error)
}

var publishingWays = []publishingWay{
	{"/v1/events/lines", posting("/v1/events/lines", func(payloads [][]byte, body *json.Encoder) (err error) {
		for _, payload := range payloads {
			err = errors.Join(err, body.Encode(api.Publish{Topic: benchTopic, Data: payload}))
		}
		return err
	})},
	{"/v1/events/batch, payloads", posting("/v1/events/batch", func(payloads [][]byte, body *json.Encoder) error {
		return body.Encode(api.PublishBatch{Topic: benchTopic, Payloads: payloads})
	})},
	{"/v1/events/batch, texts", posting("/v1/events/batch", func(payloads [][]byte, body *json.Encoder) error {
		return body.Encode(api.PublishBatch{Topic: benchTopic, Texts: slices.Repeat([]string{string(payloads[0])}, len(payloads))})
	})},
	{"the Go Publisher", throughPublisher},
	{"floe pub --lines", throughCommand},
}

func (p httpPublishing) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return onOneNode(ctx, b, func(ctx context.Context, f *natsFleet) (sample, error) {
		prepare := p.way.prepare
		if kind.name == reference {
			prepare = throughNATS
		}
		publish, err := prepare(ctx, b, f, slices.Repeat([][]byte{textPayload(p.size)}, p.events))
		sink := new(natsSink)
		if err := errors.Join(err, countMessages(f, benchTopic, false, sink)); err != nil {
			return nil, err
		}
		return measureDeliveries(ctx, f, []*natsSink{sink}, p.events, publish)
	})
}

func throughNATS(_ context.Context, _ *bench, f *natsFleet, payloads [][]byte) (func() error, error) {
	conn, err := f.connect(0)
	return func() error {
		for _, payload := range payloads {
			if err := conn.Publish(benchTopic, payload); err != nil {
				return err
			}
		}
		return conn.FlushTimeout(drainLimit)
	}, err
}

// requestPayloads is how many bytes of payloads a request has, as with the Go client.
const requestPayloads = 256 << 10

// posting returns a publisher of bare requests, whose bodies are encoded beforehand. The payloads must be equal.
func posting(path string, encode func([][]byte, *json.Encoder) error) func(context.Context, *bench, *natsFleet, [][]byte) (func() error, error) {
	return func(ctx context.Context, _ *bench, f *natsFleet, payloads [][]byte) (func() error, error) {
		perRequest := requestPayloads / len(payloads[0])
		var full, rest bytes.Buffer
		err := errors.Join(encode(payloads[:min(perRequest, len(payloads))], json.NewEncoder(&full)),
			encode(payloads[:1+(len(payloads)-1)%perRequest], json.NewEncoder(&rest)))
		return func() error {
			for left := len(payloads); left > 0; left -= perRequest {
				body := &full
				if left <= perRequest {
					body = &rest
				}
				if err := post(ctx, f.servers[0].http, path, body.Bytes()); err != nil {
					return err
				}
			}
			return nil
		}, err
	}
}

func post(ctx context.Context, address, path string, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("POST %s: %s", path, text)
	}
	return err
}

func goClient(ctx context.Context, f *natsFleet) *client.Client {
	c := client.New(client.Config{Addresses: []string{f.servers[0].http}, Timeout: waitTimeout})
	context.AfterFunc(ctx, c.Close)
	return c
}

func throughPublisher(ctx context.Context, _ *bench, f *natsFleet, payloads [][]byte) (func() error, error) {
	publisher, err := goClient(ctx, f).NewPublisher(ctx, api.Publish{Topic: benchTopic})
	return func() error {
		for len(payloads) > 0 {
			n, err := publisher.Publish(ctx, payloads)
			if err != nil {
				return err
			}
			payloads = payloads[n:]
		}
		return nil
	}, err
}

// throughCommand reads the lines from a file.
func throughCommand(ctx context.Context, b *bench, f *natsFleet, payloads [][]byte) (func() error, error) {
	path := filepath.Join(f.dir, "lines")
	return func() error {
		lines, err := os.Open(path)
		if err != nil {
			return err
		}
		defer lines.Close()

		cmd := exec.CommandContext(ctx, b.floePath, "pub", benchTopic, "--lines", "--addr", f.servers[0].http)
		cmd.Stdin = lines
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("floe pub: %w: %s", err, out)
		}
		return nil
	}, os.WriteFile(path, bytes.Join(payloads, []byte("\n")), 0o666)
}
