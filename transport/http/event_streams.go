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

// meteredStream is a [Stream] that can be listed as a client.
type meteredStream interface {
	// Identify names the stream's backlog in the status and the log, and returns its number there.
	Identify(name, address string) (number uint64)
	Usage() clients.Usage
	Subscriptions() []clients.Subscription
}

// reportingStream is a [Stream] whose backlog the status can list as lost.
type reportingStream interface{ ReportDisconnect(tooSlow bool) }

// reportDisconnect reports the backlog of a stream that has ended, unless its client ended it.
func reportDisconnect(r *http.Request, lines *lineWriter, stream Stream) {
	reporting, ok := stream.(reportingStream)
	if !ok {
		return
	}
	if errors.Is(lines.err, os.ErrDeadlineExceeded) {
		reporting.ReportDisconnect(!lines.shuttingDown())
	} else if lines.err == nil && r.Context().Err() == nil {
		reporting.ReportDisconnect(false)
	}
}

// streamClient implements clients.Client for an event stream.
type streamClient struct {
	meteredStream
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
	metered, ok := stream.(meteredStream)
	if !ok {
		return func() {}
	}
	c := &streamClient{meteredStream: metered, disconnect: disconnect, info: clients.Info{
		Address: r.RemoteAddr, Principal: accessOf(r).Client.Name, Since: time.Now(),
		Name: fmt.Sprintf("%.128s", r.Header.Get(clientHeader)), Library: fmt.Sprintf("%.128s", r.UserAgent()),
	}}
	c.number = metered.Identify(c.info.Name, c.info.Address)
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
