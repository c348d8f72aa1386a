package client

import (
	"bytes"
	"encoding/binary"
	"net"
	"slices"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// filledEvent returns an event whose encapsulation has the given size, and repeats one byte.
func filledEvent(fill byte, size int) proto.Event {
	encaps, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	encaps = append(encaps, bytes.Repeat([]byte{fill}, size-len(encaps))...)
	return proto.Event{Operation: []byte("op"), Encaps: proto.EndEncapsulation(encaps, start)}
}

func borrowed(e proto.Event) *delivery.Event {
	return delivery.BorrowEvent(&proto.Request{Tail: e.AppendTail(nil)})
}

func TestForwardRequestHasTheSameBytesAndCopiesNoLargeParametersOverTCP(t *testing.T) {
	withContext, invalidMode := filledEvent('c', 5000), filledEvent('d', 5000)
	withContext.Context = proto.NewContext(map[string]string{"cost": "3"})
	withContext.Mode = proto.ModeIdempotent
	invalidMode.Mode = 9
	events := []proto.Event{filledEvent('a', largeTail), filledEvent('b', largeTail-1), withContext, invalidMode}
	target := proto.AppendTarget(nil, proto.Identity{Name: "b.link"}, "")
	context := proto.NewContext(map[string]string{"key": "value"})
	first := proto.AppendForward(nil, 1, target, context, events)
	want := proto.AppendForward(first, 2, target, context, events)

	for kind, notCopied := range map[proto.EndpointType]int{proto.EndpointTCP: 2 * (largeTail + 5000), endpointPeer: 0} {
		b := &batch{conn: &conn{address: address{kind: kind}}, forward: events}
		b.forwardRequest(1, target, context)
		b.forwardRequest(2, target, context)
		if !bytes.Equal(bytes.Join(b.slices(), nil), want) {
			t.Errorf("endpoint type %d: the messages differ from those of AppendForward", kind)
		}
		wantEqual(t, []int{b.entries[0].end, b.entries[1].end}, []int{len(first), len(want)})
		wantEqual(t, b.size-len(b.buf), notCopied)
	}
}

// hastyListener accepts connections that acknowledge a forward request at its first bytes, and read on once resume is closed.
type hastyListener struct {
	net.Listener
	resume chan struct{}
}

func (l hastyListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return hastyConn{nc, l.resume}, err
}

type hastyConn struct {
	net.Conn
	resume chan struct{}
}

func (c hastyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if bytes.Contains(p[:n], []byte("forward")) {
		id := int32(binary.LittleEndian.Uint32(p[proto.HeaderSize:]))
		c.Write(proto.AppendEmptyReply(nil, id, proto.Encoding11))
		<-c.resume
	}
	return n, err
}

func TestReplyBeforeTheEndOfAWriteDoesNotExposeLaterEvents(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const size = 2 * memnet.BufferSize
		resume := make(chan struct{})
		s := asTopic(serverOn(t, func(l net.Listener) net.Listener { return hastyListener{l, resume} }))
		s.set(once("forward", holdReply))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.linkTo(remoteTopic(s.server))
		sent := filledEvent('a', size)
		ev := borrowed(sent)
		st.Topic("a").Publish(ev, nil)
		ev.Release()
		eventually(t, "the reply arrives", func() bool { return st.receiver().Delivered == 1 })

		for range 4 {
			borrowed(filledEvent('b', size))
		}
		close(resume)
		virtual.Wait()
		s.set(func(s *server) {
			if !slices.ContainsFunc(s.raw, func(m []byte) bool { return bytes.Contains(m, sent.Encaps) }) {
				t.Error("the event did not arrive intact")
			}
		})
	})
}

func TestEventsOfAnAbandonedMessageAreNotReused(t *testing.T) {
	ev := borrowed(filledEvent('a', largeTail))
	memory := ev.Tail
	s := &link{requests: []request{{events: []*delivery.Event{ev}}}, sent: 1}
	s.rewind()
	ev.Release()
	for range 4 {
		borrowed(filledEvent('b', largeTail))
	}
	if bytes.Contains(memory, []byte("bbbb")) {
		t.Error("a later event has overwritten one that a connection may still write")
	}
}
