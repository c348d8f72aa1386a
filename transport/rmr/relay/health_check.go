package relay

import (
	"context"
	"net"
	"time"

	"floe/transport/rmr/proto"
)

// The message types of RMR health checks (RIC_HEALTH_CHECK_REQ and _RESP in
// src/rmr/common/include/RIC_message_types.h).
const (
	typeHealth   = 100
	typeHealthOK = 101
)

// maxAnswering limits the concurrent attempts to send a health response to the request's source. Further responses use
// the request's own connection.
const maxAnswering = 32

// answerHealth responds to a health check that has no route. Like the library's return-to-sender, it tries the
// request's source, then its connection, then its source IP.
func (c *inbound) answerHealth(m *proto.Message) {
	r := c.relay
	reply := m.Reply(typeHealthOK, []byte("OK\n"), r.source, r.source)
	frame, err := proto.Append(nil, &reply)
	if err != nil {
		return // Config.Source is too long, which the server checks at startup
	}
	r.healthChecks.Add(1)
	src, srcIP := string(m.Src), string(m.SrcIP)
	select {
	case r.answering <- struct{}{}:
	default:
		src = ""
	}
	if src == "" {
		c.answer(frame)
		return
	}
	r.spawn(func() {
		defer func() { <-r.answering }()
		if r.sendTo(src, frame) != nil && !c.answer(frame) && srcIP != "" {
			_ = r.sendTo(srcIP, frame)
		}
	})
}

// answer queues a frame on the inbound connection. It returns false if that is closed.
func (c *inbound) answer(frame []byte) bool {
	switch c.put(frame, nil) {
	case putClosed:
		return false
	case putMustFlush:
		c.flush()
	}
	return true
}

// sendTo sends one frame to an address. It uses the endpoint's connection if there is one, and otherwise a temporary
// connection.
func (r *Relay) sendTo(address string, frame []byte) error {
	r.mu.RLock()
	e := r.endpoints[address]
	r.mu.RUnlock()
	if e != nil && e.connected() {
		if e.put(frame, nil) == putMustFlush {
			e.flush()
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.ConnectTimeout)
	defer cancel()
	nc, err := r.dial(&net.Dialer{}, ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer nc.Close()
	_ = nc.SetWriteDeadline(time.Now().Add(r.cfg.ConnectTimeout))
	_, err = nc.Write(frame)
	return err
}
