package socket

import (
	"github.com/hashicorp/go-hclog"

	"floe/transport/internal/listen"
)

// Gate is the accept loop that all listeners share, for those outside transport.
type Gate = listen.Gate

// GateStats are the counters of a [Gate].
type GateStats = listen.Stats

// NewGate returns a gate with the default connection limits.
func NewGate(log hclog.Logger) *Gate { return listen.NewGate(listen.MaxConns, listen.PerAddress, log) }
