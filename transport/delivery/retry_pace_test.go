package delivery

import (
	"errors"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestRetriesSlowDownOnlyWhileThousandsOfReceiversFail(t *testing.T) {
	for others, wantSoon := range map[int64]int{900: 1, 9000: 0} {
		virtual.Test(t, func(t *testing.T) {
			g, o := retryForeverGroup("s", "gone"), newOpener()
			h := start(t, Config{Cluster: g, Opener: o})
			h.failing.Store(others)
			o.setFail("s", &Failure{Err: errors.New("down")})
			o.setFail("gone", &Failure{Class: Hard, Err: errors.New("gone")})
			h.Topic("a").Publish(event("e", nil), nil)
			failing := h.failing.Load() - others
			o.setFail("s", nil)
			if time.Sleep(time.Second); failing != 2 || len(o.got("a/s")) != wantSoon {
				t.Errorf("beside %d: %d failed, and the subscriber got %v", others, failing, o.got("a/s"))
			}
			if time.Sleep(time.Minute); len(o.got("a/s")) != 1 || h.failing.Load() != others {
				t.Errorf("beside %d: %d still fail, and the subscriber got %v", others, h.failing.Load(), o.got("a/s"))
			}
		})
	}
}
