// Package httpguard protects floe's HTTP listeners from bad requests. It limits connections ([Listener]), checks the
// Host header ([CheckHost]), and limits the size and shape of bodies ([Read], [ShapeOf]).
package httpguard

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

type loopbackKey struct{}

// ListenerContext is the BaseContext of a server that uses [CheckHost].
func ListenerContext(l net.Listener) context.Context {
	a, ok := l.Addr().(*net.TCPAddr)
	return context.WithValue(context.Background(), loopbackKey{}, ok && a.IP.IsLoopback())
}

// CheckHost guards a plaintext loopback listener against DNS rebinding, where a
// web site points its own name at 127.0.0.1. It returns an error unless the Host
// is an IP address, localhost or an allowed name; "*" allows all. Requests to
// other listeners pass, and so do those without a Host, which no browser sends.
func CheckHost(r *http.Request, allowed []string) error {
	if loopback, _ := r.Context().Value(loopbackKey{}).(bool); !loopback || r.TLS != nil || r.Host == "" {
		return nil
	}
	host := strings.TrimSuffix((&url.URL{Host: r.Host}).Hostname(), ".")
	matches := func(name string) bool {
		return name == "*" || name != "" && strings.EqualFold(host, strings.TrimSuffix(name, "."))
	}
	if _, err := netip.ParseAddr(host); err == nil || matches("localhost") || slices.ContainsFunc(allowed, matches) {
		return nil
	}
	return fmt.Errorf("host name %.253q is not allowed on this unauthenticated loopback listener: "+
		"use an IP address or localhost, or start the node with --allow-host NAME", host)
}
