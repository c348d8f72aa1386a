package relay_test

import (
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// An application that reuses a reply's buffer sends under the replier's name. Its messages must still be routed as its
// own.
func TestBorrowedSource(t *testing.T) {
	for name, c := range map[string]struct {
		own, sources, route string
		calls, registered   bool
	}{
		"calls":                   {own: "a:1", sources: "ABAB", route: "1,a:1", calls: true},
		"first on its connection": {own: "a:1", sources: "BABA", route: "1", calls: true},
		"known by its address":    {own: "127.0.0.1:1", sources: "ABB", route: "1,127.0.0.1:1"},
		"known by registration":   {own: "a:1", sources: "BB", route: "1,a:1", registered: true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			b := rawAppAt(t, "127.0.0.2:0")
			n := start(t, relay.Config{})
			if c.registered {
				n.group.apply(fsm.RegisterApp{Name: c.own, Control: []string{"127.0.0.1:2"}})
				n.group.apply(fsm.RegisterApp{Name: b.name})
			}
			n.load(t, "mse|"+c.route+"|-1|"+b.name)
			nc := dial(t, n.rmr)
			for _, source := range c.sources {
				m := text(1, "")
				m.Src = []byte(map[rune]string{'A': c.own, 'B': b.name}[source])
				if c.calls {
					m.Flags = proto.FlagCall
				}
				write(t, nc, frame(t, m))
				b.next(t)
			}
		})
	}
}
