package server

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
	rmrproto "floe/transport/rmr/proto"
)

// listenAt parses a listener flag into addresses. An address without a host gets that of --bind.
func listenAt(text string, bind netip.Addr) ([]string, error) {
	if text == "off" || text == "" {
		return nil, nil
	}
	var out []string
	for _, part := range strings.Split(text, ",") {
		host, port, err := net.SplitHostPort(part)
		if err != nil {
			return nil, err
		}
		if host == "" {
			host = bind.String()
		}
		if host == "localhost" {
			host = "127.0.0.1"
		}
		out = append(out, net.JoinHostPort(host, port))
	}
	return out, nil
}

// selectListeners turns off the listeners that --listeners omits, even if a flag or an Ice property gives them an
// address.
func (o *options) selectListeners() error {
	if len(o.Listeners) == 0 {
		return nil
	}
	omitted := func(name string) bool { return !slices.Contains(o.Listeners, name) }
	if omitted("peer") {
		return usagef("--listeners must include peer: every node needs it, even a single one")
	}
	for _, a := range []*iceconfig.Adapter{&o.IceService.Manager, &o.IceService.Publish} {
		a.Endpoints = slices.DeleteFunc(slices.Clone(a.Endpoints), func(e iceconfig.Endpoint) bool {
			return omitted(IceListener(e.Type))
		})
	}
	for _, name := range ListenerNames {
		if omitted(name) {
			o.at[name] = nil
		} else if len(o.addresses(name)) == 0 {
			return usagef("--listeners includes %s, which has no address: give --%s :PORT", name, name)
		}
	}
	return nil
}

// checkReach rejects listeners that other machines can reach without TLS, --insecure or --allow-from.
func (o *options) checkReach() error {
	var errs []error
	insecure := o.Insecure
	if o.admitsOnlyReplicas() {
		insecure = append([]string{"peer"}, insecure...)
	}
	for _, name := range []string{"peer", "http"} {
		if at := firstExternal(o.at[name]); at != "" && !o.protected(name) && !slices.Contains(insecure, name) {
			errs = append(errs, usagef("--%s %s can be reached from other machines: give --tls-cert, --tls-key and --tls-ca (floe cert makes them), or --insecure=%s to allow plaintext", name, at, name))
		}
	}
	return errors.Join(append(errs, o.checkAllowFrom())...)
}

// checkAllowFrom requires --allow-from if other machines can reach a listener that it covers. The error also shows how
// to turn all such listeners off. In place of icebox, the Ice configuration speaks for its own endpoints.
func (o *options) checkAllowFrom() error {
	addresses := o.addresses
	if o.IceBox {
		addresses = func(name string) []string { return o.at[name] }
	}
	var exposed, rest []string
	for _, name := range ListenerNames {
		if o.needsAllowList(name) && len(o.allowList(name)) == 0 && firstExternal(addresses(name)) != "" {
			exposed = append(exposed, name)
		} else if len(o.addresses(name)) > 0 {
			rest = append(rest, name)
		}
	}
	if len(exposed) == 0 {
		return nil
	}
	first, rules := exposed[0], ""
	if strings.HasPrefix(first, "ice") {
		rules = " and limit what they may do with --ice-allow"
	}
	return usagef("--%s %s can be reached from other machines: list the allowed clients with "+
		"--allow-from CIDR[,...]%s, or close unused listeners with --%s off, or all at once with --listeners %s",
		first, firstExternal(addresses(first)), rules, first, strings.Join(rest, ","))
}

// plainRanges maps each plaintext listener to the remote networks that may use it.
func (o *options) plainRanges() map[string][]string {
	plain := map[string][]string{}
	for _, name := range ListenerNames {
		if len(o.addresses(name)) == 0 || usesIceTLS(name) ||
			name == "peer" && o.protected(name) || name == "http" && o.encrypted(name) || o.encryptedNATS(name) {
			continue
		}
		plain[name] = []string{}
		if firstExternal(o.addresses(name)) == "" {
			continue
		}
		for _, p := range o.admittedRanges(name) {
			plain[name] = append(plain[name], p.String())
		}
	}
	return plain
}

// admittedRanges returns the ranges from which a listener beyond loopback accepts clients.
func (o *options) admittedRanges(name string) []netip.Prefix {
	switch {
	case name == "peer" && o.replicaHosts != nil:
		return o.replicaHosts.Ranges()
	case len(o.allowList(name)) == 0:
		return everyHost
	}
	return o.allowList(name)
}

// firstExternal returns the first address that is not a loopback address, or "".
func firstExternal(at []string) string {
	for _, a := range at {
		ap, err := netip.ParseAddrPort(a)
		if err != nil || !ap.Addr().IsLoopback() {
			return a
		}
	}
	return ""
}

// network restricts a listener on an IPv4 address to IPv4. Given 0.0.0.0, package net would also listen on [::].
func network(kind, at string) string {
	if ap, err := netip.ParseAddrPort(at); err == nil && ap.Addr().Is4() {
		return kind + "4"
	}
	return kind
}

// listen opens a listener for a flag.
func listen(flag, at string) (net.Listener, error) {
	l, err := net.Listen(network("tcp", at), at)
	if err != nil {
		return nil, fmt.Errorf("--%s %s: %w; another process may be using that address", flag, at, err)
	}
	return l, nil
}

// listenBoth opens tcp and udp on the same port.
func listenBoth(flag, at string) (net.Listener, net.PacketConn, error) {
	for tries := 0; ; tries++ {
		l, err := listen(flag, at)
		if err != nil {
			return nil, nil, err
		}
		p, err := net.ListenPacket(network("udp", at), l.Addr().String())
		if err == nil {
			return l, p, nil
		}
		_ = l.Close() // keep the first error
		if _, port, _ := net.SplitHostPort(at); port != "0" || tries > 20 {
			return nil, nil, fmt.Errorf("--%s %s: %w; another process may be using that address", flag, at, err)
		}
	}
}

// endpoint formats a listener as an Ice endpoint.
func endpoint(kind proto.EndpointType, host string, port int) string {
	e := proto.Endpoint{Type: kind, Host: host, Port: int32(port), Timeout: proto.DefaultTimeout}
	if kind == proto.EndpointWS || kind == proto.EndpointWSS {
		e.Resource = "/"
	}
	return e.String()
}

// published returns the host and port to advertise for a bound address. flag is the source of override, for error
// messages.
func published(bound net.Addr, advertised, flag, override string) (host string, port int, err error) {
	ap, err := netip.ParseAddrPort(bound.String())
	if err != nil {
		return "", 0, err
	}
	host, port = ap.Addr().Unmap().String(), int(ap.Port())
	if ap.Addr().IsUnspecified() || advertised != "" {
		host = advertised
	}
	if override == "" {
		return host, port, nil
	}
	h, p, err := net.SplitHostPort(override)
	if err != nil {
		return strings.Trim(override, "[]"), port, nil
	}
	n, err := strconv.ParseUint(p, 10, 16)
	if err != nil || n == 0 {
		return "", 0, usagef("--%s %q: the port must be a number from 1 to 65535", flag, override)
	}
	return h, int(n), nil
}

// dnsName requires a letter in the last label, so that a mistyped IP address does not pass as a name.
var dnsName = regexp.MustCompile(`^(\w[\w-]{0,62}\.)*(\w[\w-]*)?[A-Za-z][\w-]*\.?$`)

// checkAdvertise validates --advertise. It does not resolve the name, which for a container may appear only after
// startup.
func (o *options) checkAdvertise() error {
	if ip, err := netip.ParseAddr(o.Advertise); o.Advertise == "" || err == nil && !ip.IsUnspecified() {
		return nil
	}
	if len(o.Advertise) > 253 || !dnsName.MatchString(o.Advertise) {
		return usagef("--advertise %q must be an IP address or DNS name that others can reach, without a port", o.Advertise)
	}
	if len(o.at["rmr"]) == 0 || o.RMRPublished != "" {
		return nil
	}
	_, port, _ := net.SplitHostPort(o.at["rmr"][0]) // cannot fail: listenAt built the address
	if source := net.JoinHostPort(o.Advertise, port); len(source) > rmrproto.MaxSource {
		return usagef("--advertise: %s exceeds RMR's limit of %d bytes; set --rmr-published to a shorter name or an IP, or use --rmr off", source, rmrproto.MaxSource)
	}
	return nil
}

// allowedHosts returns the Host header values that HTTP listeners accept over loopback: the machine's hostname, and the
// names in the node's settings.
func (o *options) allowedHosts() []string {
	var names []string
	if own, err := os.Hostname(); err == nil {
		short, _, _ := strings.Cut(own, ".")
		names = append(names, own, short)
	}
	for _, name := range o.AllowHosts {
		names = append(names, strings.TrimSpace(name))
	}
	for _, address := range append([]string{o.Advertise, o.IcePublished, o.RMRPublished, o.RTGPublished}, o.Join...) {
		if name := (&url.URL{Host: strings.TrimSpace(address)}).Hostname(); name != "*" {
			names = append(names, name)
		}
	}
	endpoints, _ := proto.ParseEndpoints(o.IcePublished) // empty if the flag is HOST[:PORT]
	for _, e := range endpoints {
		names = append(names, e.Host)
	}
	return names
}

// pageHosts returns the hosts, besides loopback, whose web pages may call an Ice listener on loopback.
func (o *options) pageHosts() []string {
	hosts := o.allowedHosts()
	for _, ip := range InterfaceAddresses() {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// InterfaceAddresses returns the addresses at which other machines can reach this one, IPv4 first.
func InterfaceAddresses() (all []netip.Addr) {
	var v6 []netip.Addr
	for _, address := range boundAt(&net.TCPAddr{IP: net.IPv6unspecified})[1:] {
		if ip := netip.MustParseAddrPort(address).Addr(); ip.Is4() {
			all = append(all, ip)
		} else {
			v6 = append(v6, ip)
		}
	}
	return append(all, v6...)
}
