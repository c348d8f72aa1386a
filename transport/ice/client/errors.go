package client

import "errors"

var (
	// ErrDoubtful means that the connection broke or timed out after a request was written, so its outcome is unknown.
	ErrDoubtful = errors.New("no answer; the request may have been executed")
	// ErrGone is wrapped by [Clusters] when a topic no longer exists.
	ErrGone = errors.New("the topic no longer exists")
	// ErrNotRegistered means that the locator does not know an adapter or object.
	ErrNotRegistered = errors.New("not registered at the locator")
	// ErrNoEndpoint means that a proxy has no usable endpoint.
	ErrNoEndpoint = errors.New("no endpoint that can be used")
	// ErrClosed means that the client has been closed.
	ErrClosed = errors.New("client is closed")
)

var (
	// errPeerClosed means that the peer sent CloseConnection.
	errPeerClosed = errors.New("closed by the peer")
	// errIdle means that the client closed a connection that had no outstanding requests.
	errIdle    = errors.New("closed after being idle")
	errTimeout = errors.New("timed out")
	// errHostUnresponsive means that the peer's host has stopped acknowledging TCP segments.
	errUnheard = errors.New("the other host is silent")
)
