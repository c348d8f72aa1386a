package http

import (
	"context"
	"net"
	"net/http"
	"testing"
)

func TestRequestIsFromThisMachineOnlyOverLoopbackOrItsOwnAddress(t *testing.T) {
	local := &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 7480}
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, local)
	for remote, want := range map[string]bool{"192.0.2.1:9": true, "127.0.0.1:9": true, "[::1]:9": true, "192.0.2.2:9": false, "": false} {
		r := &http.Request{RemoteAddr: remote}
		if got := isFromThisMachine(r.WithContext(ctx)); got != want {
			t.Errorf("from %q: got %t, want %t", remote, got, want)
		}
	}
}
