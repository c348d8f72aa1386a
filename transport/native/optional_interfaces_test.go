package native

import (
	"floe/topics"
	"floe/transport/delivery"
)

// Package delivery finds these optional interfaces by type assertion.
var (
	_ = []interface {
		PutExcept([]string, topics.ID, string, *delivery.Event, *delivery.Burst, bool)
	}{(*Native)(nil), (*messageSink)(nil)}
	_ interface{ Recall() } = (*groupSender)(nil)
	_ delivery.Windowed     = (*groupSender)(nil)
)
