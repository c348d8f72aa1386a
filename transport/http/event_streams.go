package http

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"time"

	"floe/transport/clients"
)

// clientHeader holds the name under which an event stream is listed.
const clientHeader = "Floe-Client"

// reportDisconnect reports the backlog of a stream that has ended, unless its client ended it.
func reportDisconnect(r *http.Request, lines *lineWriter, stream Stream) {
	if errors.Is(lines.err, os.ErrDeadlineExceeded) {
		stream.ReportDisconnect(!lines.shuttingDown())
	} else if lines.err == nil && r.Context().Err() == nil {
		stream.ReportDisconnect(false)
	}
}

// streamClient implements clients.Client for an event stream.
type streamClient struct {
	Stream
	number     uint64
	info       clients.Info
	disconnect func()
}

// ID implements clients.Client.
func (c *streamClient) ID() clients.ID { return clients.ID{Kind: clients.HTTP, Number: c.number} }

// Info implements clients.Client.
func (c *streamClient) Info() clients.Info { return c.info }

// Disconnect implements clients.Client.
func (c *streamClient) Disconnect() { c.disconnect() }

// openStreams holds the open event streams. The zero value is empty.
type openStreams struct {
	mu  sync.Mutex
	all map[*streamClient]struct{}
}

// add lists r's stream until remove is called.
func (o *openStreams) add(r *http.Request, stream Stream, disconnect func()) (remove func()) {
	c := &streamClient{Stream: stream, disconnect: disconnect, info: clients.Info{
		Address: r.RemoteAddr, Principal: accessOf(r).Client.Name, Since: time.Now(),
		Name: fmt.Sprintf("%.128s", r.Header.Get(clientHeader)), Library: fmt.Sprintf("%.128s", r.UserAgent()),
	}}
	c.number = stream.Identify(c.info.Name, c.info.Address)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.all == nil {
		o.all = map[*streamClient]struct{}{}
	}
	o.all[c] = struct{}{}
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.all, c)
	}
}

// Clients returns the open event streams. Other requests are too short-lived to be listed.
func (s *Server) Clients() (all []clients.Client) {
	s.streams.mu.Lock()
	defer s.streams.mu.Unlock()
	for c := range s.streams.all {
		all = append(all, c)
	}
	return all
}
