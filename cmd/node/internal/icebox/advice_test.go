package icebox

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"floe/cluster"
	iceconfig "floe/transport/ice/config"
	"floe/transport/wire"
)

func TestErrorsOfAReplicaNamePropertiesInsteadOfFlags(t *testing.T) {
	port, err := wire.Listen(wire.Config{Bind: "127.0.0.1:0", Admit: func(netip.Addr) bool { return false }})
	must(t, err)
	defer port.Shutdown(t.Context())
	_, notAdmitted := port.Client().Call(t.Context(), port.Advertised(), "cluster.hello", nil)

	l := &Launch{InPlace: true}
	l.service.Replica = &iceconfig.Replica{From: []*iceconfig.Entry{new(iceconfig.Entry)}, Peers: []string{"a:1"}}
	l.service.Replica.From[0].Name = "Bus.NodeId"
	for want, cause := range map[string]error{
		"admits only the hosts that were in Bus.Nodes.N": notAdmitted,
		"choose another Bus.NodeId":                      &cluster.DuplicateID{},
		"start with another Bus.NodeId":                  &cluster.DuplicateID{Bound: true},
		"Use Bus.Nodes.N with":                           &cluster.OtherCluster{Ours: "a", Theirs: "b"},
		"start it again":                                 &cluster.DamagedData{},
		"without Floe.Id":                                &cluster.WrongID{},
	} {
		got := l.rewordError(cause)
		if !strings.Contains(got.Error(), want) || strings.Contains(got.Error(), "--") || !errors.Is(got, cause) {
			t.Errorf("got %q, want %q and no flag", got, want)
		}
	}
}

func TestAdviceKeepsTheFlagsOfOtherCommands(t *testing.T) {
	const advice = "issue a certificate with `floe cert node --id n1`"
	if got := (&Launch{InPlace: true}).reword(advice); got != advice {
		t.Errorf("got %q", got)
	}
}

func TestOnlyTheDirectoryOfAnotherReplicaSuggestsRenumbering(t *testing.T) {
	for dir, want := range map[string]bool{"db/floe-4": true, "db/floe-2": false, "db/floe": false, "floe-data": false} {
		nodeID := new(iceconfig.Entry)
		l := new(Launch)
		l.service.Replica = &iceconfig.Replica{ID: 2, From: []*iceconfig.Entry{nodeID}}
		l.warnOfRenumbering(dir)
		if nodeID.Warn != want {
			t.Errorf("%s: got %+v", dir, nodeID)
		}
	}
}
