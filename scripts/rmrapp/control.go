package rmrapp

import (
	"context"
	"errors"
	"time"

	"floe/transport/rmr/proto"
)

// requestUntilTable sends requests until the first table message arrives, whatever its content.
func (r *incarnation) requestUntilTable() {
	tick := time.NewTicker(r.app.cfg.Every)
	defer tick.Stop()
	for {
		r.request()
		select {
		case <-tick.C:
		case <-r.gotTable:
			return
		case <-r.ctx.Done():
			return
		}
	}
}

func (r *incarnation) request() {
	if r.app.running.pass(r.ctx) != nil {
		return
	}
	c, err := r.control.connTo(r.ctx, r.app.cfg.RouteManager)
	if err != nil {
		return // the next request dials again
	}
	payload := proto.TableRequest{Name: string(r.data.src), Time: time.Now().Unix()}.Append(nil)
	r.app.count(func(s *Stats) { s.Asked++ }) // count it before the response can arrive
	_ = c.send(r.ctx, &proto.Message{Type: proto.TypeRequest, Payload: payload}, 0)
}

// onControl handles a message to the control port. Messages are serialized, as in the library's one control thread.
func (r *incarnation) onControl(ctx context.Context, c *conn, m *proto.Message) {
	if len(m.Payload) == 0 {
		return // the library ignores it too
	}
	if !m.IsCall() && m.CallID() != 0 {
		c.fault(Unread, "message of type %d with call id %d and without the call flag", m.Type, m.CallID())
		return
	}
	r.ctl.Lock()
	defer r.ctl.Unlock()
	if m.Type != proto.TypeTable {
		c.fault(Jam, "message of type %d to the control port, %d bytes of payload", m.Type, len(m.Payload))
		return
	}
	r.gotTableOnce.Do(func() { close(r.gotTable) })
	r.tableMessage(ctx, c, m)
}

// Answer selects how an App responds to tables.
type Answer int32

const (
	// Honest behaves like the library.
	Honest Answer = iota
	// Refusing refuses every table, as if records were missing.
	Refusing
	// Silent applies tables but never acknowledges them.
	Silent
)

// SetAnswer sets how the App responds to the following tables.
func (a *App) SetAnswer(how Answer) { a.answer.Store(int32(how)) }

var errNoReplyPath = errors.New("no source, and the transaction was consumed by the first acknowledgement")

var errHungUp = errors.New("the other end has closed the connection")

// acknowledge sends answer for the nth table in m, counted from 1.
func (r *incarnation) acknowledge(ctx context.Context, c *conn, m *proto.Message, answer string, nth int) error {
	ack := m.Reply(proto.TypeAck, []byte(answer), nil, nil)
	ack.SubID = proto.NoSubID
	if nth == 1 {
		if len(m.Src) == 0 && c.hungUp() {
			return errHungUp
		}
		return r.control.reply(ctx, c, string(m.Src), ack)
	}
	// In the library, the first acknowledgement has consumed the message buffer.
	ack.XID, ack.MEID, ack.Trace, ack.Data1 = [32]byte{}, nil, nil, nil
	for _, to := range []string{string(m.Src), string(m.SrcIP)} {
		if other, err := r.control.connToSource(ctx, to); err == nil {
			return other.send(ctx, &ack, 0)
		}
	}
	return errNoReplyPath
}

// reply sends m to the endpoint src or, if that is empty or unreachable, on c.
func (p *port) reply(ctx context.Context, c *conn, src string, m proto.Message) error {
	if to, err := p.connToSource(ctx, src); err == nil {
		c = to
	}
	return c.send(ctx, &m, 0) // the library does not retry a reply
}

var errNoSource = errors.New("no source")

func (p *port) connToSource(ctx context.Context, endpoint string) (*conn, error) {
	if endpoint == "" {
		return nil, errNoSource
	}
	return p.connTo(ctx, endpoint)
}
