package flagvalue

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"floe/transport/http/client"
)

// The ports of addresses that are given without one.
const (
	DefaultPeerPort = "7400"
	DefaultHTTPPort = "7480"
)

// PeerAddresses accepts peer addresses, HOST[:PORT][,...], and adds the default port to those without one.
func PeerAddresses(text string) *Checked {
	return &Checked{Text: text, Kind: "addresses", Check: func(s string) (string, error) {
		return mapList(s, func(address string) (string, error) { return withDefaultPort(address, DefaultPeerPort) })
	}}
}

// HTTPAddresses is like PeerAddresses for HTTP addresses, each of which may start with http:// or https://.
func HTTPAddresses(text string) *Checked {
	return &Checked{Text: text, Kind: "addresses", Check: func(s string) (string, error) {
		return mapList(s, func(address string) (string, error) {
			scheme, host := client.SplitAddress(address)
			switch scheme {
			case "":
				return withDefaultPort(host, DefaultHTTPPort)
			case "http", "https":
				host, err := withDefaultPort(strings.TrimSuffix(host, "/"), DefaultHTTPPort)
				return scheme + "://" + host, err
			}
			return "", fmt.Errorf("%q is neither http://HOST:PORT nor https://HOST:PORT", address)
		})
	}}
}

// bareHost matches a DNS name. Its last label needs a letter, so that a port or a mistyped IP address does not match.
var bareHost = regexp.MustCompile(`^([\w-]+\.)*[\w-]*[A-Za-z][\w-]*\.?$`)

// endsLikePort matches an address whose last group may be a port, although it is also valid in an IPv6 address.
var endsLikePort = regexp.MustCompile(`^(.*):(\d{4})$`)

// withDefaultPort validates HOST[:PORT], and returns HOST:PORT. An IPv6 address needs brackets only before a port.
func withDefaultPort(address, port string) (string, error) {
	if m := endsLikePort.FindStringSubmatch(address); m != nil {
		if ip, err := netip.ParseAddr(m[1]); err == nil && ip.Is6() {
			return "", fmt.Errorf("%q is not HOST:PORT: write [%s]:%s, or [%s] for that address with the default port",
				address, m[1], m[2], address)
		}
	}
	host := address
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	if _, err := netip.ParseAddr(host); err == nil || bareHost.MatchString(address) {
		address = net.JoinHostPort(host, port)
	}
	return address, CheckAddress(address)
}

// CheckAddress requires HOST:PORT with a host and a port from 1 to 65535.
func CheckAddress(s string) error {
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" {
		return fmt.Errorf("%q is not HOST:PORT", s)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q is not HOST:PORT: the port must be a number from 1 to 65535", s)
	}
	if strings.ContainsAny(host, " /\\?#@\"'") {
		return fmt.Errorf("%q is not HOST:PORT: the host contains an invalid character", s)
	}
	return nil
}

// Listener accepts a list of HOST:PORT and :PORT, or "off".
func Listener(port string) *Checked {
	text := port
	if port != "off" {
		text = ":" + port
	}
	return &Checked{Text: text, Kind: "listener", Check: func(s string) (string, error) {
		if s == "off" {
			return s, nil
		}
		return CheckList(s, CheckListener)
	}}
}

// CheckListener requires HOST:PORT or :PORT. Port 0 lets the system choose.
func CheckListener(s string) error {
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		return fmt.Errorf("%q is not HOST:PORT, :PORT or off", s)
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return fmt.Errorf("%q is not HOST:PORT, :PORT or off: the port must be a number from 0 to 65535", s)
	}
	if _, err := netip.ParseAddr(host); host != "" && host != "localhost" && err != nil {
		return fmt.Errorf("%q is not HOST:PORT, :PORT or off: the host must be an IP address of this machine", s)
	}
	return nil
}

// ParsePrefixes parses CIDR[,...]. An address without a prefix length matches only itself.
func ParsePrefixes(s string) ([]netip.Prefix, error) {
	var out []netip.Prefix
	for _, part := range strings.Split(s, ",") {
		part = strings.TrimSpace(part)
		if ip, err := netip.ParseAddr(part); err == nil {
			out = append(out, netip.PrefixFrom(ip, ip.BitLen()))
			continue
		}
		p, err := netip.ParsePrefix(part)
		if err != nil {
			return nil, fmt.Errorf("%q is not a range such as 10.0.0.0/8", part)
		}
		out = append(out, p.Masked())
	}
	return out, nil
}

var hostName = regexp.MustCompile(`^(\*|[\w.-]+)$`)

// HostNames accepts a comma-separated list of host names.
func HostNames() *Checked {
	return &Checked{Kind: "names", Check: func(s string) (string, error) {
		for name := range strings.SplitSeq(s, ",") {
			if !hostName.MatchString(strings.TrimSpace(name)) {
				return "", fmt.Errorf("%q must be a host name without a scheme or port, or *", name)
			}
		}
		return s, nil
	}}
}
