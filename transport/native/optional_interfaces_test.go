package native

import (
	"floe/transport/delivery"
)

// Package delivery finds these optional interfaces by type assertion.
var (
	_ interface{ Recall() } = (*groupSender)(nil)
	_ delivery.Windowed     = (*groupSender)(nil)
)
