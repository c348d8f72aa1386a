package ice

import (
	"runtime"
	"sync/atomic"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

func forwardWith(key, value string) []byte {
	target := proto.AppendTarget(nil, obj("IceStorm", "a.link"), "")
	return proto.AppendForward(nil, 1, target, proto.NewContext(map[string]string{key: value}), []proto.Event{{Operation: []byte("x")}})
}

func TestForwardIsRefusedUnlessNodeIsMemberOfNamedCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var removed atomic.Bool
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), func(c *Config) { c.Removed = removed.Load })
		c, own := f.dial(t), f.group.View().ClusterID
		for _, tt := range []struct {
			cluster string
			removed bool
			want    proto.Status
		}{{own, false, proto.StatusOK}, {"other", false, proto.StatusObjectNotExist}, {own, true, proto.StatusObjectNotExist}} {
			removed.Store(tt.removed)
			c.send(forwardWith("floe.cluster", tt.cluster))
			if b, err := c.message(); err != nil || proto.Status(b[18]) != tt.want || len(f.hub.list()) != 1 {
				t.Errorf("%+v: % x, %v, events %v", tt, b, err, f.hub.list())
			}
		}
	})
}

// overlapDetector is a slow [Dedupe] that notices concurrent calls.
type overlapDetector struct {
	calls      atomic.Int32
	overlapped atomic.Bool
}

func (d *overlapDetector) Repeated(proto.Context) bool {
	defer d.calls.Add(-1)
	if d.calls.Add(1) > 1 {
		d.overlapped.Store(true)
	}
	for range 1000 {
		runtime.Gosched() // virtual time stands still while a goroutine waits for a mutex
	}
	return false
}

func TestForwardsOfOneOriginDoNotOverlapAcrossConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		d := new(overlapDetector)
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), func(c *Config) { c.Dedupe = d })
		a, b := f.dial(t), f.dial(t)
		for range 10 {
			a.send(forwardWith("floe.origin", "o"))
			b.send(forwardWith("floe.origin", "o"))
			_, errA := a.message()
			if _, errB := b.message(); errA != nil || errB != nil || d.overlapped.Load() {
				t.Fatalf("errors: %v, %v; overlapped: %t", errA, errB, d.overlapped.Load())
			}
		}
	})
}
