package server

import (
	"context"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

func TestSubscriberIsAbsentIfItsPingFailsOrTimesOutWhileDeliveriesFail(t *testing.T) {
	timeout := &delivery.Failure{Err: context.DeadlineExceeded}
	for name, c := range map[string]struct {
		ping                   *delivery.Failure
		failing, alive, absent bool
	}{
		"healthy":         {},
		"restarted":       {failing: true},
		"busy":            {ping: timeout},
		"busy past Retry": {ping: timeout, failing: true, alive: true},
		"just exited":     {ping: &delivery.Failure{Err: syscall.ECONNREFUSED}, alive: true, absent: true},
		"frozen":          {ping: timeout, failing: true, absent: true},
		"exited":          {ping: &delivery.Failure{Err: syscall.ECONNREFUSED}, absent: true},
		"new identity":    {ping: &delivery.Failure{Class: delivery.Hard, Err: syscall.ENOENT}, absent: true},
		"other transport": {ping: &delivery.Failure{Class: delivery.Unsupported, Err: syscall.ENOTSUP}},
	} {
		virtual.Test(t, func(t *testing.T) {
			request, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			ping := func(ctx context.Context) *delivery.Failure {
				if c.ping == timeout {
					<-ctx.Done()
				}
				return c.ping
			}
			alive := func(ctx context.Context) bool {
				if !c.alive {
					<-ctx.Done()
				}
				return c.alive
			}
			err := judgeAbsence(request, ping, func(context.Context) bool { return c.failing }, alive)
			if (err != nil) != c.absent || request.Err() != nil {
				t.Errorf("%s: %v, want absent = %t; the request's error is %v", name, err, c.absent, request.Err())
			}
		})
	}
}

func TestProcessIsAliveAsSoonAsOneNodeSaysSo(t *testing.T) {
	for nodes, want := range map[string]bool{"n": false, "y": true, "nnx": false, "???": false, "nny": true, "?y?": true} {
		virtual.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			alive := isAliveForAnyNode(ctx, probingPeers{nodes: nodes}, nil)
			if alive != want {
				t.Errorf("%s: alive = %t, want %t", nodes, alive, want)
			}
			if alive && ctx.Err() != nil {
				t.Errorf("%s: waited for the other nodes", nodes)
			}
		})
	}
}
