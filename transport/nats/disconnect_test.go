package nats

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
)

func TestBacklogIsReportedIfTheServerDisconnects(t *testing.T) {
	for name, tt := range map[string]struct {
		sendTimeout time.Duration
		end         func(*node, *client)
		warnings    int
		overflow    bool // the backlog counts as queue_full instead of removed
	}{
		"send timeout": {time.Minute, func(*node, *client) {}, 1, true},
		"stale":        {time.Hour, func(*node, *client) {}, 1, true},
		"client left":  {time.Minute, func(_ *node, c *client) { c.Close() }, 0, false},
		"half closed":  {time.Minute, func(_ *node, c *client) { c.Conn.(*memnet.Conn).CloseWrite() }, 0, false},
		"operator": {time.Minute, func(n *node, _ *client) {
			for _, c := range n.server.Clients() {
				c.Disconnect()
			}
		}, 1, false},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := start(t, tt.sendTimeout)
			c := n.connect(`,"name":"slow"`)
			c.talk("SUB a 1|PING|", "PONG|")
			flood(n.connect(""))
			tt.end(n, c)
			time.Sleep(4 * pingInterval)
			problems, warnings := n.hub.Problems(), n.hub.Warnings()
			named := strings.Count(fmt.Sprint(problems, warnings), `"slow" at`)
			if len(problems) > 0 || len(warnings) != tt.warnings || named != tt.warnings {
				t.Errorf("problems %q, warnings %q", problems, warnings)
			}
			stats := n.server.config.Native.Stats()
			wantRemoved := stats.Dropped
			if tt.overflow {
				wantRemoved = 0
			}
			if stats.Dropped == 0 || stats.Removed != wantRemoved {
				t.Errorf("%d of %d dropped events count as removed, want %d", stats.Removed, stats.Dropped, wantRemoved)
			}
		})
	}
}
