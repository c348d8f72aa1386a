package nats

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
)

func TestBacklogIsReportedIfTheServerDisconnects(t *testing.T) {
	for name, tt := range map[string]struct {
		sendTimeout        time.Duration
		end                func(*node, *client)
		problems, warnings int
	}{
		"send timeout": {time.Minute, func(*node, *client) {}, 1, 0},
		"stale":        {time.Hour, func(*node, *client) {}, 1, 0},
		"client left":  {time.Minute, func(_ *node, c *client) { c.Close() }, 0, 0},
		"half closed":  {time.Minute, func(_ *node, c *client) { c.Conn.(*memnet.Conn).CloseWrite() }, 0, 0},
		"operator": {time.Minute, func(n *node, _ *client) {
			for _, c := range n.server.Clients() {
				c.Disconnect()
			}
		}, 0, 1},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := start(t, fsm.Version4, tt.sendTimeout)
			c := n.connect(`,"name":"slow"`)
			c.talk("SUB a 1|PING|", "PONG|")
			flood(n.connect(""))
			tt.end(n, c)
			time.Sleep(4 * pingInterval)
			problems, warnings := n.hub.Problems(), n.hub.Warnings()
			named := strings.Count(fmt.Sprint(problems, warnings), `"slow" at`)
			if len(problems) != tt.problems || len(warnings) != tt.warnings || named != tt.problems+tt.warnings {
				t.Errorf("problems %q, warnings %q", problems, warnings)
			}
		})
	}
}
