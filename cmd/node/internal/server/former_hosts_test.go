package server

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"

	"floe/cluster"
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
