package server

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"

	"floe/cluster"
	"floe/scripts/floetest"
	"floe/transport/wire"
)

// handlerHolder is a peer port whose handler a test calls, with any source address.
type handlerHolder struct{ handle wire.Handler }

func (h *handlerHolder) Serve(handler wire.Handler) { h.handle = handler }

func TestFormerHostMayOnlyLearnItsFateAndHandOver(t *testing.T) {
	former := netip.MustParseAddrPort("192.0.2.1:1")
	current := netip.MustParseAddrPort("[2001:db8::1]:1")
	var port handlerHolder
	var served bool
	filter := formerHostFilter{&port, func(ip netip.Addr) bool { return ip == former.Addr() }}
	filter.Serve(func(context.Context, net.Addr, string, []byte) ([]byte, error) {
		served = true
		return nil, nil
	})
	openToFormer := map[string]bool{
		"cluster.hello": true, "cluster.belongs": true, "cluster.outlived": true,
		"cluster.join": false, "failed.read": false, "failed.discard": false, "unknown": false,
	}
	for _, method := range formerMemberCalls() {
		openToFormer[method] = true
	}
	for method, open := range openToFormer {
		for from, want := range map[netip.AddrPort]bool{former: open, current: true} {
			served = false
			_, err := port.handle(t.Context(), net.TCPAddrFromAddrPort(from), method, nil)
			refusal, refused := errors.AsType[formerHostError](err)
			if served != want || refused == want {
				t.Errorf("%s from %s: served is %t, want %t; %v", method, from, served, want, err)
			}
			if refused && refusal.ErrorCode() != cluster.CodeNotMember {
				t.Errorf("%s from %s: the code is %q", method, from, refusal.ErrorCode())
			}
		}
	}
}

// onlyFormerHosts takes every host for that of a former member.
type onlyFormerHosts struct{ Hosts }

func (onlyFormerHosts) Former(netip.Addr) bool { return true }

func TestPeerPortOfAReplicaFiltersTheCallsOfFormerHosts(t *testing.T) {
	for hosts, wantServed := range map[Hosts]bool{nil: true, onlyFormerHosts{}: false} {
		port, err := wire.Listen(wire.Config{Bind: "127.0.0.1:0"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { port.Shutdown(t.Context()) })
		n := &Node{port: port, options: &options{replicaHosts: hosts}}
		network := n.network()
		network.Server.Serve(func(context.Context, net.Addr, string, []byte) ([]byte, error) { return nil, nil })

		if _, err := network.Caller.Call(t.Context(), network.Address, "cluster.hello", nil); err != nil {
			t.Errorf("%T: hello: %v", hosts, err)
		}
		if _, err := network.Caller.Call(t.Context(), network.Address, "cluster.join", nil); (err == nil) != wantServed {
			t.Errorf("%T: join: %v", hosts, err)
		}
	}
}

func TestNodeServesEachCallThatIsOpenToFormerHosts(t *testing.T) {
	n := runSingleNode(t, map[string]string{"peer": ":0", "http": ":0"})
	floetest.Eventually(t, floetest.Patience, n.cluster.Ready)
	serves := func(method string) bool {
		_, err := n.cluster.Call(t.Context(), n.cluster.ID(), method, nil)
		return !errors.Is(err, &cluster.Refused{Code: cluster.CodeUnknownMethod})
	}
	for _, method := range slices.Concat(fateCalls, formerMemberCalls()) {
		if !serves(method) {
			t.Errorf("no handler has the name %s", method)
		}
	}
	if serves("cluster.mistyped") {
		t.Error("the test takes any name for served")
	}
}
