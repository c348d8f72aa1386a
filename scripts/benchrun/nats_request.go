package main

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
)

// natsRequest sends requests one at a time, from the first node to a responder on the last.
type natsRequest struct {
	natsCluster
	size, count int
}

const natsService = "bench.echo"

func (r natsRequest) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return r.with(ctx, b, kind, []string{natsService}, func(f *natsFleet) (sample, error) {
		responder, err := f.connect(r.nodes - 1)
		if err != nil {
			return nil, err
		}
		echo := func(m *nats.Msg) { _ = m.Respond(m.Data) } // the requester reports a missing reply
		if _, err := responder.Subscribe(natsService, echo); err != nil {
			return nil, err
		}
		requester, err := f.connect(0)
		if err != nil {
			return nil, err
		}
		probe := func(context.Context, string) error {
			_, err := requester.Request(natsService, nil, time.Second)
			return err
		}
		if err := await(ctx, f.servers[0].child, probe, f.servers[0].nats); err != nil {
			return nil, err
		}
		return r.measure(ctx, f, requester)
	})
}

func (r natsRequest) measure(ctx context.Context, f *natsFleet, conn *nats.Conn) (sample, error) {
	payload, took := make([]byte, r.size), make([]time.Duration, r.count)
	before, errBefore := f.cpu()
	begin := time.Now()
	for i := range took {
		start := time.Now()
		if _, err := conn.Request(natsService, payload, waitTimeout); err != nil || ctx.Err() != nil {
			return nil, errors.Join(err, ctx.Err())
		}
		took[i] = time.Since(start)
	}
	s := sample{natsRequests: float64(r.count) / time.Since(begin).Seconds()}
	after, errAfter := f.cpu()
	s[cpuEvent] = (after - before).Seconds() * 1e6 / float64(2*r.count) // a request and its reply
	s[p50], s[p99] = percentiles(took)
	return s, errors.Join(errBefore, errAfter)
}
