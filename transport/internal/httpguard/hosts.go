// Package httpguard protects floe's HTTP listeners from bad requests. It limits connections ([Listener]), checks the
// headers Host and Origin ([CheckHost], [CheckPage]), and limits the size and shape of bodies ([Read], [ShapeOf]).
package httpguard

import (
	"context"
	"errors"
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

// CheckHost guards a plaintext connection over loopback against DNS rebinding, where a web site points its own name at
// 127.0.0.1. It returns an error unless the Host is an IP address, localhost or an allowed name. Other requests pass,
// and so do those without a Host, which no browser sends.
func CheckHost(r *http.Request, allowed []string) error {
	if !overLoopback(r) || r.TLS != nil || r.Host == "" {
		return nil
	}

	host := (&url.URL{Host: r.Host}).Hostname()
	if _, err := netip.ParseAddr(host); err == nil || isKnownName(host, allowed) {
		return nil
	}
	return fmt.Errorf("host name %.253q is not allowed over loopback without authentication: "+
		"use an IP address or localhost, or start the node with --allow-host NAME", host)
}

// overLoopback reports whether the listener binds loopback, or the client has dialed 127.0.0.1 or ::1, as a forwarded
// port does. The rest of 127.0.0.0/8 does not count for a client, because Debian puts the machine's full name there.
func overLoopback(r *http.Request) bool {
	if bindsLoopback, _ := r.Context().Value(loopbackKey{}).(bool); bindsLoopback {
		return true
	}
	dialed, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return isTCP && (dialed.IP.Equal(net.IPv4(127, 0, 0, 1)) || dialed.IP.Equal(net.IPv6loopback))
}

// CheckPage guards a loopback listener for WebSocket, which a browser lets any web page open. It returns an error unless
// the host of the page's origin is a loopback address, 0.0.0.0 as development servers print it, a name of localhost, or
// allowed. A page from a file has no host.
func CheckPage(origin string, allowed []string) error {
	host := ""
	if page, err := url.Parse(origin); err == nil {
		host = page.Hostname()
	}

	ip := net.ParseIP(host)
	if ip.IsLoopback() || ip.IsUnspecified() || isKnownName(host, allowed) {
		return nil
	}
	if host == "" {
		return errors.New("a page without a host, such as a file, may call this loopback listener only with --allow-host '*'")
	}
	return fmt.Errorf("a page of %.253q may call this loopback listener only if --allow-host lists that host", host)
}

// isKnownName reports whether host is localhost, a name below it, or one of the allowed names, where "*" allows all.
func isKnownName(host string, allowed []string) bool {
	host = strings.TrimSuffix(host, ".")
	matches := func(name string) bool {
		return name == "*" || name != "" && strings.EqualFold(host, strings.TrimSuffix(name, "."))
	}
	return matches("localhost") || strings.HasSuffix(strings.ToLower(host), ".localhost") || slices.ContainsFunc(allowed, matches)
}
