package relay

import (
	"net/netip"
	"slices"
	"testing"

	"floe/fsm"
	"floe/transport/rmr/proto"
)

func TestSenderIsNotTakenForTheFormerHolderOfItsAddress(t *testing.T) {
	registered := compileApps([]fsm.App{
		{Name: "10.0.0.4:1", Serial: 1, Control: []string{"10.0.0.4:2"}, Dialed: true},
		{Name: "kpi:1", Serial: 5, Control: []string{"10.0.0.2:2", "kpi:2"}},
		{Name: "kpi:1@10.0.0.3:2", Serial: 6, Control: []string{"10.0.0.3:2"}},
		{Name: "old:1", Serial: 2, Control: []string{"10.0.0.1:2", "old:2"}},
		{Name: "older:1", Serial: 3, Control: []string{"10.0.0.2:2", "older:2"}},
		{Name: "service:1", Serial: 4, Control: []string{"service:2"}, Dialed: true},
	}, nil)

	for name, c := range map[string]struct{ src, srcIP, peer, want, other string }{
		"the holder itself":      {src: "old:1", srcIP: "10.0.0.1:1", peer: "10.0.0.1", want: "old:1", other: "kpi:1"},
		"passive":                {src: "p:1", srcIP: "10.0.0.1:1", peer: "10.0.0.1", other: "old:1"},
		"named by its address":   {src: "10.0.0.1:1", srcIP: "10.0.0.1:1", peer: "10.0.0.1", other: "old:1"},
		"after a replica":        {src: "p:1", srcIP: "10.0.0.3:1", peer: "10.0.0.3", other: "kpi:1"},
		"reports only its name":  {src: "service:1", srcIP: "service:1", peer: "10.0.0.1", want: "service:1", other: "old:1"},
		"reports 0.0.0.0":        {src: "service:1", srcIP: "0.0.0.0:1", peer: "10.0.0.1", want: "service:1", other: "old:1"},
		"replica as a successor": {src: "kpi:1", srcIP: "10.0.0.2:1", peer: "10.0.0.2", want: "kpi:1", other: "10.0.0.3:1"},
		"reuses a reply buffer":  {src: "old:1", srcIP: "10.0.0.1:1", peer: "10.0.0.2", want: "kpi:1", other: "old:1"},
		"passive record":         {src: "e2t:2", srcIP: "10.0.0.4:2", peer: "10.0.0.4", want: "10.0.0.4:1", other: "old:1"},
	} {
		r := &router{msg: &proto.Message{}, snap: &snapshot{apps: registered}, from: &inbound{addr: netip.MustParseAddr(c.peer)}}
		got := r.actualOrigin(registered.origin(c.src, c.srcIP))
		if got.Name != c.want || slices.Contains(got.own, c.other) {
			t.Errorf("%s: got %+v, want the name %q and no endpoint %s", name, got, c.want, c.other)
		}
	}
}

func TestIndexDropsTheAddressThatAnAppHasVacated(t *testing.T) {
	running := compileApps([]fsm.App{{Name: "kpi:1", Serial: 1, Control: []string{"10.0.0.1:2"}}}, nil)
	ended := compileApps([]fsm.App{{Name: "kpi:1", Serial: 1, Vacated: []string{"10.0.0.1:2"}}}, running)
	if got := ended.indexed().byHost; len(got) > 0 {
		t.Errorf("hosts = %v, want none", got)
	}
}
