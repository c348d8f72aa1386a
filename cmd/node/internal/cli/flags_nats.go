package cli

import "floe/cmd/node/internal/server"

func natsSettings(*server.NATSConfig) []setting {
	return []setting{
		{name: "nats", value: newListener("off"), help: "listener for NATS clients, usually :4222"},
	}
}
