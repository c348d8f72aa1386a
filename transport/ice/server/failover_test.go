package server

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"floe/transport/ice/proto"
)

// outdatedObjects has one object, "known", which sends its clients elsewhere.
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
		t.Run(object, func(t *testing.T) {
			t.Parallel()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			h := &harness{Server: New(Config{Objects: outdatedObjects{}}), addr: l.Addr().String(), log: &syncBuffer{}, done: make(chan error, 1)}
			go func() { h.done <- h.Serve(l, Transport{Name: "tcp"}) }()
			t.Cleanup(func() { h.shutdown(t) })
			validates := func() bool {
				c, err := net.Dial("tcp", h.addr)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				_, err = io.ReadFull(c, make([]byte, proto.HeaderSize))
				return err == nil
			}
			p := h.dial(t)
			p.send(call(1, object, "change", proto.ModeNormal, nil))
			p.want(proto.MessageCloseConnection)
			if validates() {
				t.Error("the client's retry was accepted by the same server")
			}
			p.Close()
			eventually(t, "the client may connect again", validates)
		})
	}
}
