package client

import (
	"time"

	"floe/transport/delivery"
)

// Package delivery finds these optional interfaces of a sender by type assertion.
var (
	_ delivery.Windowed                          = (*subscriber)(nil)
	_ delivery.Windowed                          = lanes(nil)
	_ delivery.Resumable                         = (*subscriber)(nil)
	_ delivery.Resumable                         = (*link)(nil)
	_ delivery.Finisher                          = (*subscriber)(nil)
	_ interface{ FlushDelay() time.Duration }    = (*subscriber)(nil)
	_ interface{ CrashNote() []byte }            = (*subscriber)(nil)
	_ interface{ Datagram() bool }               = (*subscriber)(nil)
	_ interface{ MaxTail() int }                 = (*subscriber)(nil)
	_ interface{ MaxTail() int }                 = (*link)(nil)
	_ interface{ MaxTail() int }                 = lanes(nil)
	_ interface{ Cluster() string }              = (*link)(nil)
	_ interface{ Recall() }                      = (*subscriber)(nil)
	_ interface{ Recall() }                      = lanes(nil)
	_ interface{ Recall() }                      = (*link)(nil)
	_ interface{ Recheck() }                     = (*link)(nil)
	_ interface{ NoteDoubts([]*delivery.Event) } = (*link)(nil)
)
