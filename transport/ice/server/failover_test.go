package server

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/syncbuf"
	"floe/transport/ice/proto"
)

// outdatedObjects has one object, "known", which makes its clients fail over.
type outdatedObjects struct{}

var errOutdated = errors.New("outdated")

func (outdatedObjects) Refresh(context.Context, proto.Identity) bool { return false }
func (outdatedObjects) Outdated(proto.Identity) error                { return errOutdated }
func (outdatedObjects) Inline(*Request) bool                         { return false }

func (o outdatedObjects) Locate(id proto.Identity) Servant {
	if id.Name != "known" {
		return nil
	}
	return o
}

func (outdatedObjects) Dispatch(_ context.Context, r *Request, dst []byte) []byte {
	r.FailOver(errOutdated)
	return AppendError(dst, r, errOutdated)
}

func TestFailOverClosesWithoutAReply(t *testing.T) {
	for _, object := range []string{"known", "missing"} {
		memnet.Run(t, object, func(t *testing.T) {
			l := memnet.Listen(t)
			h := &harness{Server: New(Config{Objects: outdatedObjects{}}), addr: l.Addr().String(), log: &syncbuf.Buffer{}, done: make(chan error, 1)}
			go func() { h.done <- h.Serve(l, Transport{Name: "tcp"}) }()
			t.Cleanup(func() { h.shutdown(t) })
			validates := func() bool {
				c := memnet.Dial(t, h.addr)
				defer c.Close()
				_, err := io.ReadFull(c, make([]byte, proto.HeaderSize))
				return err == nil
			}
			p := h.dial(t)
			p.send(call(1, object, "change", proto.ModeNormal, nil))
			p.want(proto.MessageCloseConnection)
			if validates() {
				t.Error("the client's retry was accepted by the same server")
			}
			p.Close()
			closed := time.Now()
			eventually(t, "the client may connect again", validates)
			if d := time.Since(closed); d < time.Second || d > 1100*time.Millisecond {
				t.Errorf("the client was diverted for %v, want 1s", d)
			}
		})
	}
}
