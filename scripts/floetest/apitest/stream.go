package apitest

import (
	"context"

	"floe/transport/clients"
	"floe/transport/http/api"
)

// IdleStream is an event stream without events. A test's stream embeds it, and overrides the methods that it needs.
type IdleStream struct{}

// Next waits until ctx is done.
func (IdleStream) Next(ctx context.Context) (api.Event, error) {
	<-ctx.Done()
	return api.Event{}, ctx.Err()
}

// Poll implements the API's Stream.
func (IdleStream) Poll() (api.Event, bool) { return api.Event{}, false }

// Buffered implements http.Stream.
func (IdleStream) Buffered() bool { return false }

// Stop implements the API's Stream.
func (IdleStream) Stop() uint64 { return 0 }

// Identify implements the API's Stream.
func (IdleStream) Identify(_, _ string) uint64 { return 0 }

// Usage implements the API's Stream.
func (IdleStream) Usage() clients.Usage { return clients.Usage{} }

// Subscriptions implements the API's Stream.
func (IdleStream) Subscriptions() []clients.Subscription { return nil }

// ReportDisconnect implements the API's Stream.
func (IdleStream) ReportDisconnect(bool) {}

// Close implements the API's Stream.
func (IdleStream) Close() {}
