package server

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/floetest/virtual"
	"floe/transport/ice/proto"
)

// inlineObjects makes the client of each request to "topic" fail over.
type inlineObjects struct{ outdatedObjects }

func (o inlineObjects) Locate(proto.Identity) Servant { return o }
func (inlineObjects) Inline(*Request) bool            { return true }

func (o inlineObjects) Dispatch(ctx context.Context, r *Request, dst []byte) []byte {
	if r.Identity.Name == "topic" {
		return o.outdatedObjects.Dispatch(ctx, r, dst)
	}
	return proto.AppendEmptyReply(dst, r.ID, proto.Encoding11)
}

func TestInlineFailOverRefusesOneRetryAndServesAClientThatComesBack(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		l := memnet.Listen(t)
		h := &harness{Server: New(Config{Objects: inlineObjects{}}), addr: l.Addr().String(), log: &syncbuf.Buffer{}, done: make(chan error, 1)}
		go func() { h.done <- h.Serve(l, Transport{Name: "tcp"}) }()
		t.Cleanup(func() { h.shutdown(t) })
		event := call(1, "topic", "event", proto.ModeNormal, nil)
		wantRefusal := func() {
			t.Helper()
			c := memnet.Dial(t, h.addr)
			defer c.Close()
			if _, err := io.ReadFull(c, make([]byte, proto.HeaderSize)); err == nil {
				t.Error("the client's retry was accepted by the same server")
			}
		}
		first, neighbor := h.dial(t), h.dial(t)
		time.Sleep(time.Millisecond)
		first.send(slices.Concat(event, call(2, "ordinary", "event", proto.ModeNormal, nil), event))
		first.want(proto.MessageReply) // that event has taken effect, and must not be retried
		first.want(proto.MessageCloseConnection)
		wantRefusal()

		returned := h.dial(t)
		time.Sleep(redirectEvery / 2)
		neighbor.send(event)
		neighbor.want(proto.MessageCloseConnection)
		wantRefusal()
		returned.send(event)
		returned.want(proto.MessageReply)

		time.Sleep(redirectEvery / 2)
		returned.send(event)
		returned.want(proto.MessageCloseConnection)
		time.Sleep(divertFor) // this time it has gone elsewhere
		h.dial(t)
	})
}

func TestClientWhoseRetryIsAdmittedIsSentAwayOnlyOnceMore(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var r redirects
		var sentAway []bool
		for range 4 {
			sentAway = append(sentAway, r.add(&conn{opened: time.Now(), admitsRetry: true}))
			time.Sleep(time.Millisecond)
		}
		if want := []bool{true, true, false, false}; !slices.Equal(sentAway, want) {
			t.Errorf("successive connections are sent away: %v, want %v", sentAway, want)
		}
	})
}
