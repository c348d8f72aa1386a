package node

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/virtual"
)

func TestStopIsExtendedFromItsBeginningToItsEnd(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var notifications atomic.Int64
		s := &command.Session{Process: command.Process{Env: func(string) (string, bool) { // each notification looks up the socket
			notifications.Add(1)
			return "", false
		}}}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour-time.Millisecond)
		defer cancel()
		stopping := make(chan struct{})
		time.AfterFunc(time.Hour, func() { close(stopping) })
		extendStop(ctx, s, stopping)
		if got := notifications.Load(); got != 3600 {
			t.Errorf("got %d notifications in a stop of one hour, want one per second", got)
		}
	})
}
