package ice

import (
	"errors"
	"net"
	"strconv"
	"sync"

	"floe/transport/ice/proto"
)

// Handler is called for each request, on the connection's goroutine. It must not retain r or the memory that r refers
// to.
type Handler func(r *proto.Request)

// Server passes every request to its handler, and then replies with success.
type Server struct {
	listener net.Listener
	handler  func(*proto.Request) error

	mu     sync.Mutex
	conns  map[net.Conn]bool
	closed bool
	done   sync.WaitGroup
}

// Serve starts a server on a listener, which it then owns.
func Serve(l net.Listener, h Handler) *Server {
	return ServeOrBreak(l, func(r *proto.Request) error {
		h(r)
		return nil
	})
}

// ErrThrow makes the server of ServeOrBreak reply to a twoway request with an UnknownException.
var ErrThrow = errors.New("the servant failed")

// ServeOrBreak is like Serve, but closes the connection without a reply if the handler fails.
func ServeOrBreak(l net.Listener, h func(*proto.Request) error) *Server {
	s := &Server{listener: l, handler: h, conns: map[net.Conn]bool{}}
	s.done.Go(s.accept)
	return s
}

// Endpoint returns the server's Ice endpoint.
func (s *Server) Endpoint() proto.Endpoint {
	host, port, _ := net.SplitHostPort(s.listener.Addr().String()) // a TCP address always splits
	n, _ := strconv.ParseInt(port, 10, 32)
	return proto.Endpoint{Type: proto.EndpointTCP, Host: host, Port: int32(n), Timeout: proto.DefaultTimeout}
}

// Close stops the server and waits for its goroutines. It may be called again.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	for c := range s.conns {
		_ = c.Close() // unblocks serve
	}
	s.mu.Unlock()
	_ = s.listener.Close() // unblocks accept
	s.done.Wait()
}

func (s *Server) accept() {
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			return
		}
		if !s.keep(conn) {
			return
		}
		s.done.Go(func() {
			s.serve(conn)
			s.drop(conn)
		})
	}
}

func (s *Server) keep(c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = c.Close() // the server is closing
		return false
	}
	s.conns[c] = true
	return true
}

func (s *Server) drop(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	_ = c.Close() // the peer closed it or violated the protocol
}

// serve reads requests until the connection closes. There is no deadline, because a paused or partitioned node
// continues on the same connection later.
func (s *Server) serve(conn net.Conn) {
	if _, err := conn.Write(proto.AppendValidate(nil)); err != nil {
		return
	}
	var header [proto.HeaderSize]byte
	var buffer, out []byte
	for {
		h, body, err := readMessage(conn, &header, &buffer)
		if err != nil {
			return
		}
		out, err = s.handle(h, body, out[:0])
		if err != nil {
			return
		}
		if _, err := conn.Write(out); err != nil {
			return
		}
	}
}

// handle processes one message, and appends a reply to out if the message needs one.
func (s *Server) handle(h proto.Header, body, out []byte) ([]byte, error) {
	switch h.Type {
	case proto.MessageRequest:
		var r proto.Request
		if err := proto.ParseRequest(body, &r); err != nil {
			return out, err
		}
		err := s.handler(&r)
		if errors.Is(err, ErrThrow) && !r.Oneway() {
			return proto.AppendUnknown(out, r.ID, proto.StatusUnknownException, err.Error()), nil
		}
		if err != nil {
			return out, err
		}
		if !r.Oneway() {
			out = proto.AppendEmptyReply(out, r.ID, proto.Encoding11)
		}
	case proto.MessageBatchRequest:
		batch, err := proto.ParseBatch(body)
		if err != nil {
			return out, err
		}
		var r proto.Request
		for batch.Next(&r) {
			if err := s.handler(&r); err != nil {
				return out, err
			}
		}
		return out, batch.Err()
	case proto.MessageCloseConnection:
		return out, net.ErrClosed
	}
	return out, nil
}
