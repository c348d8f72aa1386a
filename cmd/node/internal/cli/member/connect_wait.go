package member

import (
	"context"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/resolve"
)

// connectWaitFlag adds --connect-wait to a command that runs in a Job. A network that enforces Kubernetes' policies may
// refuse a new pod until it has learnt the pod's address, and a repeated Job gets a new address.
func connectWaitFlag(f *pflag.FlagSet) {
	f.Var(flagvalue.OffOrLonger(time.Millisecond), "connect-wait",
		"first wait this long for a node to accept connections, as a new pod must under a NetworkPolicy")
}

// waitForConnection implements --connect-wait. If no node accepts, the command's first request reports why.
func waitForConnection(ctx context.Context, s *command.Session, c *command.Call) {
	if limit := c.Duration("connect-wait"); limit > 0 {
		awaitOpen(ctx, s.Config.Addresses, limit)
	}
}

// awaitOpen returns when one of the addresses accepts a connection, or after limit.
func awaitOpen(ctx context.Context, addresses []string, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	var dialing sync.WaitGroup
	for _, address := range addresses {
		dialing.Go(func() {
			for !accepts(ctx, address) {
				select {
				case <-time.After(200 * time.Millisecond):
				case <-ctx.Done():
					return
				}
			}
			cancel()
		})
	}
	dialing.Wait()
}

func accepts(ctx context.Context, address string) bool {
	var dialer resolve.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}

	_ = conn.Close()
	return true
}
