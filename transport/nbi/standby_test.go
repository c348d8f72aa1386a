package nbi_test

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/nbi"
)

func TestStandbyKeepsNoConnectionAndReportsCalls(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGroup(t)
		f := serve(t, nbi.Config{Cluster: g})
		call := func() { f.want(201, "POST", "/handles/e2t", `{"E2TAddress":"e:1"}`) }
		want := func(when string, conns, problems int) {
			t.Helper()
			time.Sleep(time.Second)
			if open, got := f.server.Stats().Connections, f.server.Problems(); open != conns || len(got) != problems {
				t.Errorf("%s: %d connections, problems %q", when, open, got)
			}
		}
		call()
		want("before standby", 1, 0)
		g.must(t, fsm.SetStandby{On: true})
		want("at the switch", 0, 0)
		f.want(200, "POST", "/handles/xapp-handle", `{"eventType":"deployed","xApps":[{"name":"a"}]}`)
		f.want(422, "POST", "/handles/e2t", `{}`)
		want("after the web hook and an invalid call", 0, 0)
		call()
		want("after a call", 0, 1)
		time.Sleep(10 * time.Minute)
		want("much later", 0, 0)
		call()
		g.must(t, fsm.SetStandby{})
		want("after standby", 0, 0)
		call()
		want("in service", 1, 0)
	})
}
