package server

import (
	"context"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

func TestSubscriberIsAbsentIfItsPingFailsOrTimesOutWithoutASignOfLife(t *testing.T) {
	const step, never = time.Second, time.Hour
	timeout := &delivery.Failure{Err: context.DeadlineExceeded}
	for name, c := range map[string]struct {
		ping       *delivery.Failure
		aliveAfter time.Duration
		absent     bool
	}{
		"healthy":               {aliveAfter: never},
		"busy":                  {ping: timeout},
		"distant":               {ping: timeout, aliveAfter: step * 45 / 100},
		"just exited":           {ping: &delivery.Failure{Err: syscall.ECONNREFUSED}, absent: true},
		"frozen or host gone":   {ping: timeout, aliveAfter: never, absent: true},
		"exited":                {ping: &delivery.Failure{Err: syscall.ECONNREFUSED}, aliveAfter: never, absent: true},
		"new identity":          {ping: &delivery.Failure{Class: delivery.Hard, Err: syscall.ENOENT}, absent: true},
		"replies with an error": {ping: &delivery.Failure{Class: delivery.Unwilling, Err: syscall.EINVAL}, aliveAfter: never},
		"other transport":       {ping: &delivery.Failure{Class: delivery.Unsupported, Err: syscall.ENOTSUP}, aliveAfter: never},
	} {
		virtual.Test(t, func(t *testing.T) {
			request, cancel := context.WithTimeout(t.Context(), step)
			defer cancel()
			ping := func(ctx context.Context) *delivery.Failure {
				if c.ping == timeout {
					<-ctx.Done()
				}
				return c.ping
			}
			alive := func(ctx context.Context) bool {
				select {
				case <-time.After(c.aliveAfter):
					return true
				case <-ctx.Done():
					return false
				}
			}
			began := time.Now()
			err := judgeAbsence(request, ping, alive)
			if (err != nil) != c.absent {
				t.Errorf("%s: %v, want absent = %t", name, err, c.absent)
			}
			if left := step - time.Since(began); left < step/3 {
				t.Errorf("%s: only %v is left for the replay", name, left)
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
