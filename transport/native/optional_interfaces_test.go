package native

import (
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/wire"
)

// This optional interface is found by type assertion.
var _ promptStream = (*wire.Stream)(nil)

// So are these, by package delivery.
var (
	_ = []interface {
		PutExcept([]string, topics.ID, string, *delivery.Event, *delivery.Burst, bool)
	}{(*Native)(nil), (*messageSink)(nil)}
	_ interface{ Recall() } = (*groupSender)(nil)
	_ delivery.Windowed     = (*groupSender)(nil)
)
