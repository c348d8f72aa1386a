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
		ping            *delivery.Failure
		failing, absent bool
	}{
		"healthy":         {},
		"restarted":       {failing: true},
		"busy":            {ping: timeout},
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
			err := judgeAbsence(request, ping, func(context.Context) bool { return c.failing })
			if (err != nil) != c.absent || request.Err() != nil {
				t.Errorf("%s: %v, want absent = %t; the request's error is %v", name, err, c.absent, request.Err())
			}
		})
	}
}
