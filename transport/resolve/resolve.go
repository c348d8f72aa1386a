// Package resolve looks up host names as the other programs of the machine do.
//
// A static Go binary reads only /etc/hosts and DNS. If /etc/nsswitch.conf names further sources, such as myhostname,
// mDNS or LDAP, this package asks those through getent(1), before or after DNS as that file says.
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
	// headStart is how long DNS may take before the later sources are asked too. A name server that is down must not
	// use up the time of a connection attempt.
	headStart = 300 * time.Millisecond
	// fallbackDelay is how long one IP version is tried alone, as in package net.
	fallbackDelay = 300 * time.Millisecond
	// systemTimeout limits one run of getent, and maxRuns the number of concurrent ones.
	systemTimeout = 15 * time.Second
	maxRuns       = 16
)

type resolver struct {
	otherSources func() sources
	builtIn      func(ctx context.Context, network, host string) ([]netip.Addr, error)
	system       func(sources, host string) []netip.Addr
	runs         singleflight.Group
}

var machine = resolver{
	otherSources: func() sources {
		text, _ := os.ReadFile("/etc/nsswitch.conf") // without it there are only files and DNS
		return parseSources(string(text))
	},
	builtIn: net.DefaultResolver.LookupNetIP, system: getent,
}

// IP returns the addresses of a host.
func IP(ctx context.Context, host string) ([]netip.Addr, error) {
	return machine.lookUp(ctx, host)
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
// if the machine has other sources, and like that package prefers IPv4.
func Address(ctx context.Context, address string) string {
	host, port, _ := net.SplitHostPort(address) // package net reports an invalid address or an unknown name
	if machine.needsSystem(host) {
		if ips, err := machine.lookUp(ctx, host); err == nil {
			return net.JoinHostPort(ips[max(0, slices.IndexFunc(ips, netip.Addr.Is4))].String(), port)
		}
	}
	return address
}

func (r *resolver) needsSystem(host string) bool {
	_, err := netip.ParseAddr(host)
	return host != "" && err != nil && r.otherSources() != sources{}
}

// lookUp returns the result of the first source that knows the host. An error is the built-in resolver's.
func (r *resolver) lookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	if !r.needsSystem(host) {
		return r.builtIn(ctx, "ip", host)
	}
	others := r.otherSources()
	if ips := r.askSystem(ctx, others.beforeDNS, host); len(ips) > 0 {
		return ips, nil
	}
	ctx, found := context.WithCancel(ctx)
	defer found()
	var fromSystem []netip.Addr
	wait := startFallback(ctx, headStart, func() {
		fromSystem = r.askSystem(ctx, others.afterDNS, host)
		if len(fromSystem) > 0 {
			found()
		}
	})
	ips, err := r.builtIn(ctx, "ip", host)
	if err == nil {
		found()
	}
	wait()
	if err != nil && len(fromSystem) > 0 {
		return fromSystem, nil
	}
	for i, ip := range ips {
		ips[i] = ip.Unmap()
	}
	return ips, err
}

// startFallback calls f in a goroutine after a delay, unless ctx is done by then. wait ends the delay and waits for f.
func startFallback(ctx context.Context, delay time.Duration, f func()) (wait func()) {
	delayed, endDelay := context.WithTimeout(ctx, delay)
	var running sync.WaitGroup
	running.Go(func() {
		<-delayed.Done()
		if ctx.Err() == nil {
			f()
		}
	})
	return func() {
		endDelay()
		running.Wait()
	}
}

func (r *resolver) askSystem(ctx context.Context, sources, host string) []netip.Addr {
	if sources == "" {
		return nil
	}
	select {
	case <-ctx.Done():
		return nil
	case result := <-r.runs.DoChan(sources+"\n"+host, func() (any, error) { return r.system(sources, host), nil }):
		return slices.Clone(result.Val.([]netip.Addr))
	}
}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

func (r *resolver) dial(ctx context.Context, dial dialFunc, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address) // dial reports an invalid address
	if !r.needsSystem(host) {
		return dial(ctx, network, address)
	}
	ips, err := r.lookUp(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	return dial.bothVersions(ctx, network, ips, port)
}

// bothVersions tries IPv4 and IPv6 side by side, beginning with the version of the first address.
func (dial dialFunc) bothVersions(ctx context.Context, network string, ips []netip.Addr, port string) (net.Conn, error) {
	var preferred, others []netip.Addr
	for _, ip := range ips {
		if ip.Is4() == ips[0].Is4() {
			preferred = append(preferred, ip)
		} else {
			others = append(others, ip)
		}
	}
	ctx, connected := context.WithCancel(ctx)
	defer connected()
	var fallback net.Conn
	wait := startFallback(ctx, fallbackDelay, func() {
		fallback, _ = dial.inTurn(ctx, network, others, port) // the preferred version's error is reported
		if fallback != nil {
			connected()
		}
	})
	conn, err := dial.inTurn(ctx, network, preferred, port)
	if err == nil {
		connected()
	}
	wait()
	if fallback == nil {
		return conn, err
	}
	if err == nil {
		conn.Close()
	}
	return fallback, nil
}

// inTurn gives each address an equal share of the remaining time.
func (dial dialFunc) inTurn(ctx context.Context, network string, ips []netip.Addr, port string) (_ net.Conn, err error) {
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
	dnsSource = regexp.MustCompile(`\bdns\b\s*(\[[^]]*])?`)
)

// sources holds the parts of the hosts line in nsswitch.conf. A part is empty if Go can read all of its sources.
type sources struct{ beforeDNS, afterDNS string }

func parseSources(nsswitch string) (s sources) {
	m := hostsLine.FindStringSubmatch(nsswitch)
	if m == nil {
		return s
	}
	parts := dnsSource.Split(m[1], 2)
	s.beforeDNS = unlessBuiltIn(parts[0])
	if len(parts) > 1 {
		s.afterDNS = unlessBuiltIn(parts[1])
	}
	return s
}

func unlessBuiltIn(part string) string {
	for _, source := range strings.Fields(actions.ReplaceAllString(part, " ")) {
		if source != "files" {
			return strings.TrimSpace(part)
		}
	}
	return ""
}

var running = make(chan struct{}, maxRuns)

// getent returns the addresses that the C library finds for a host in the given sources, in its order of preference.
func getent(sources, host string) (ips []netip.Addr) {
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
	out, _ := exec.CommandContext(ctx, cmp.Or(program, "/usr/bin/getent"), "-s", "hosts:"+sources, "--", "ahosts", host).Output()
	for line := range strings.Lines(string(out)) {
		first, _, _ := strings.Cut(line, " ")
		if ip, err := netip.ParseAddr(first); err == nil && !slices.Contains(ips, ip) {
			ips = append(ips, ip)
		}
	}
	return ips
}
