// Package resolve looks up host names as the other programs of the machine do.
//
// A static Go binary reads only /etc/hosts and DNS. If /etc/nsswitch.conf names further sources, such as myhostname,
// mDNS or LDAP, this package also asks the C library through getent(1).
package resolve

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

const (
	// headStart is how long DNS may take before the system is asked too. A name server that is down must not use up the
	// time of a connection attempt.
	headStart = 300 * time.Millisecond
	// systemTimeout limits one run of getent, and maxRuns the number of concurrent ones.
	systemTimeout = 15 * time.Second
	maxRuns       = 16
)

type resolver struct {
	hasOtherSources func() bool
	builtIn         func(ctx context.Context, network, host string) ([]netip.Addr, error)
	system          func(host string) []netip.Addr
	runs            singleflight.Group
}

var machine = resolver{
	hasOtherSources: func() bool {
		text, _ := os.ReadFile("/etc/nsswitch.conf") // without it there are only files and DNS
		return namesOtherSources(string(text))
	},
	builtIn: net.DefaultResolver.LookupNetIP, system: getent,
}

// IP returns the addresses of a host.
func IP(ctx context.Context, host string) ([]netip.Addr, error) {
	ips, _, err := machine.lookUp(ctx, host)
	return ips, err
}

// Host is like [IP], but returns the addresses as text.
func Host(ctx context.Context, host string) (all []string, err error) {
	ips, err := IP(ctx, host)
	for _, ip := range ips {
		all = append(all, ip.Unmap().String())
	}
	return all, err
}

// Dialer is a [net.Dialer] that resolves names like [IP].
type Dialer net.Dialer

// DialContext connects to a HOST:PORT.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return Dial((*net.Dialer)(d), ctx, network, address)
}

// Dial is like d.DialContext, but resolves names like [IP].
func Dial(d *net.Dialer, ctx context.Context, network, address string) (net.Conn, error) {
	if d.Timeout > 0 { // it includes the lookup
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	return machine.dial(ctx, d.DialContext, network, address)
}

// HTTPClient returns a client with the default settings, which resolves names like [IP].
func HTTPClient() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DialContext = (&Dialer{Timeout: 30 * time.Second}).DialContext
	return &http.Client{Transport: transport}
}

// Address prepares a HOST:PORT for a function of package net that needs one address. It replaces a name
// that only the system knows, and like that package prefers IPv4.
func Address(ctx context.Context, address string) string {
	host, port, _ := net.SplitHostPort(address) // package net reports an invalid address or an unknown name
	if machine.needsSystem(host) {
		if ips, bySystem, _ := machine.lookUp(ctx, host); bySystem {
			return net.JoinHostPort(ips[max(0, slices.IndexFunc(ips, netip.Addr.Is4))].String(), port)
		}
	}
	return address
}

func (r *resolver) needsSystem(host string) bool {
	_, err := netip.ParseAddr(host)
	return host != "" && err != nil && r.hasOtherSources()
}

// lookUp returns the first successful result, and whether it is the system's. An error is the built-in resolver's.
func (r *resolver) lookUp(ctx context.Context, host string) (ips []netip.Addr, bySystem bool, err error) {
	if !r.needsSystem(host) {
		ips, err = r.builtIn(ctx, "ip", host)
		return ips, false, err
	}
	ctx, found := context.WithCancel(ctx)
	defer found()
	failed := make(chan struct{})
	var fromSystem []netip.Addr
	var asking sync.WaitGroup
	asking.Go(func() {
		select {
		case <-ctx.Done():
			return
		case <-failed:
		case <-time.After(headStart):
		}
		select {
		case <-ctx.Done():
		case result := <-r.runs.DoChan(host, func() (any, error) { return r.system(host), nil }):
			if fromSystem = slices.Clone(result.Val.([]netip.Addr)); len(fromSystem) > 0 {
				found()
			}
		}
	})
	if ips, err = r.builtIn(ctx, "ip", host); err == nil {
		found()
	} else {
		close(failed)
	}
	asking.Wait()
	if len(fromSystem) > 0 {
		return fromSystem, true, nil
	}
	return ips, false, err
}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

func (r *resolver) dial(ctx context.Context, dial dialFunc, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address) // dial reports an invalid address
	if !r.needsSystem(host) {
		return dial(ctx, network, address)
	}
	ips, bySystem, err := r.lookUp(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	if !bySystem { // given the name, the dialer tries IPv4 and IPv6 side by side
		return dial(ctx, network, address)
	}
	for i, ip := range ips {
		share := systemTimeout
		if deadline, ok := ctx.Deadline(); ok {
			share = time.Until(deadline) / time.Duration(len(ips)-i)
		}
		limit, cancel := context.WithTimeout(ctx, share)
		conn, failure := dial(limit, network, net.JoinHostPort(ip.String(), port))
		cancel()
		if failure == nil {
			return conn, nil
		}
		err = cmp.Or(err, failure)
	}
	return nil, err
}

var (
	hostsLine = regexp.MustCompile(`(?m)^\s*hosts\s*:([^#\n]*)`)
	actions   = regexp.MustCompile(`\[[^]]*]`)
)

// namesOtherSources reports whether an nsswitch.conf has a source of hosts that Go cannot read.
func namesOtherSources(text string) bool {
	m := hostsLine.FindStringSubmatch(text)
	return m != nil && slices.ContainsFunc(strings.Fields(actions.ReplaceAllString(m[1], " ")),
		func(source string) bool { return source != "files" && source != "dns" })
}

var running = make(chan struct{}, maxRuns)

// getent returns the addresses that the C library has for a host, in its order of preference.
func getent(host string) (ips []netip.Addr) {
	ctx, cancel := context.WithTimeout(context.Background(), systemTimeout)
	defer cancel()
	select {
	case running <- struct{}{}:
		defer func() { <-running }()
	case <-ctx.Done():
		return nil
	}
	program, _ := exec.LookPath("getent") // a service may have no PATH
	// After any failure there is no output.
	out, _ := exec.CommandContext(ctx, cmp.Or(program, "/usr/bin/getent"), "--", "ahosts", host).Output()
	for line := range strings.Lines(string(out)) {
		first, _, _ := strings.Cut(line, " ")
		if ip, err := netip.ParseAddr(first); err == nil && !slices.Contains(ips, ip) {
			ips = append(ips, ip)
		}
	}
	return ips
}
