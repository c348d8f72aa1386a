package cli

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

// addWithoutDefault adds a flag whose value is used only if it is given, so its help shows no default.
func addWithoutDefault(f *pflag.FlagSet, v pflag.Value, name, usage string) {
	f.VarPF(v, name, "", usage).DefValue = ""
}

// value implements pflag.Value. It stores a flag as text, which check validates and normalizes when it is set.
type value struct {
	text, kind string
	check      func(string) (string, error)
}

var errEmpty = errors.New("the value must not be empty")

func (v *value) String() string { return v.text }

func (v *value) Type() string { return v.kind }

func (v *value) Set(text string) error {
	if strings.TrimSpace(text) == "" {
		return errEmpty
	}
	text, err := v.check(text)
	if err != nil {
		return err
	}
	v.text = text
	return nil
}

func newText(text string) *value {
	return &value{text: text, kind: "text", check: func(s string) (string, error) { return s, nil }}
}

func newDuration(d time.Duration) *value {
	return &value{text: shortDuration(d), kind: "duration", check: func(s string) (string, error) {
		if d, err := time.ParseDuration(s); err != nil || d <= 0 {
			return "", fmt.Errorf("%q is not a duration above zero, such as 500ms, 5s or 2m%s", s, api.DurationHint(s))
		}
		return s, nil
	}}
}

// shortDuration formats a duration without trailing zero units: 1m instead of 1m0s.
func shortDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// newOffOrLonger accepts "off" or a duration of at least least.
func newOffOrLonger(least time.Duration) *value {
	return &value{text: "off", kind: "duration", check: func(s string) (string, error) {
		if d, err := time.ParseDuration(s); s != "off" && (err != nil || d < least) {
			return "", fmt.Errorf("%q is neither off nor a duration of at least %v%s", s, least, api.DurationHint(s))
		}
		return s, nil
	}}
}

// newNumber accepts integers from low to high. n is the default.
func newNumber(n, low, high int64) *value {
	return &value{text: strconv.FormatInt(n, 10), kind: "number", check: func(s string) (string, error) {
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil || n < low || n > high {
			return "", fmt.Errorf("%q is not a whole number from %d to %d", s, low, high)
		}
		return s, nil
	}}
}

// orWord makes a number or size also accept the given words, which configOf converts to 0.
func orWord(v *value, words ...string) *value {
	check := v.check
	v.check = func(s string) (string, error) {
		if slices.Contains(words, s) {
			return s, nil
		}
		return check(s)
	}
	return v
}

func withDefault(text string, v *value) *value {
	v.text = text
	return v
}

// offByDefault makes a limit optional.
func offByDefault(v *value) *value {
	v.text = "off"
	return orWord(v, "off")
}

func newChoice(text string, choices ...string) *value {
	return &value{text: text, kind: strings.Join(choices, "|"), check: func(s string) (string, error) {
		if !slices.Contains(choices, s) {
			return "", fmt.Errorf("%q must be one of %s", s, strings.Join(choices, ", "))
		}
		return s, nil
	}}
}

// newSize accepts a size of at least least bytes, with an optional unit such as MiB.
func newSize(text string, least int64) *value {
	return &value{text: text, kind: "bytes", check: func(s string) (string, error) {
		n, err := parseSize(s)
		if err == nil && n < least {
			err = fmt.Errorf("%q is less than %d bytes, the minimum", s, least)
		}
		return s, err
	}}
}

// parseSize parses "1048576", "1MiB" or "1.5 GiB", up to 1 TiB.
func parseSize(s string) (int64, error) {
	n, err := humanize.ParseBytes(strings.TrimPrefix(strings.TrimSpace(s), "+"))
	if err != nil || n == 0 || n > 1<<40 || strings.Contains(s, ",") { // the library reads 1,5GiB as 15GiB
		return 0, fmt.Errorf("%q is not a number of bytes above zero, such as 65536 or 16MiB", s)
	}
	return int64(n), nil
}

// The ports of addresses that are given without one.
const (
	defaultPeerPort = "7400"
	defaultHTTPPort = "7480"
)

// newAddresses accepts peer addresses, HOST[:PORT][,...], and adds the default port to those without one.
func newAddresses(text string) *value {
	return &value{text: text, kind: "addresses", check: func(s string) (string, error) {
		return mapList(s, func(address string) (string, error) { return withDefaultPort(address, defaultPeerPort) })
	}}
}

// newNodes is like newAddresses for HTTP addresses, each of which may start with http:// or https://.
func newNodes(text string) *value {
	return &value{text: text, kind: "addresses", check: func(s string) (string, error) {
		return mapList(s, func(address string) (string, error) {
			scheme, host := client.SplitAddress(address)
			switch scheme {
			case "":
				return withDefaultPort(host, defaultHTTPPort)
			case "http", "https":
				host, err := withDefaultPort(strings.TrimSuffix(host, "/"), defaultHTTPPort)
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
	return address, checkAddress(address)
}

// mapList converts each item of a comma-separated list, without its surrounding spaces.
func mapList(s string, convert func(string) (string, error)) (_ string, err error) {
	parts := strings.Split(s, ",")
	for i, p := range parts {
		if parts[i], err = convert(strings.TrimSpace(p)); err != nil {
			return "", err
		}
	}
	return strings.Join(parts, ","), nil
}

// checkList validates each item of a comma-separated list, and returns the list without surrounding spaces.
func checkList(s string, check func(string) error) (string, error) {
	return mapList(s, func(item string) (string, error) { return item, check(item) })
}

// checkAddress requires HOST:PORT with a host and a port from 1 to 65535.
func checkAddress(s string) error {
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

// newListener accepts a list of HOST:PORT and :PORT, or "off".
func newListener(port string) *value {
	text := port
	if port != "off" {
		text = ":" + port
	}
	return &value{text: text, kind: "listener", check: func(s string) (string, error) {
		if s == "off" {
			return s, nil
		}
		return checkList(s, checkListener)
	}}
}

// checkListener requires HOST:PORT or :PORT. Port 0 lets the system choose.
func checkListener(s string) error {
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

// parsePrefixes parses CIDR[,...]. An address without a prefix length matches only itself.
func parsePrefixes(s string) ([]netip.Prefix, error) {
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

// insecureByDefault is the value of a bare --insecure.
const insecureByDefault = "peer,http"

// newInsecure accepts a list of listener names, or a boolean: true is the same as a bare --insecure.
func newInsecure() *value {
	return &value{kind: "names", check: func(s string) (string, error) {
		switch on, err := strconv.ParseBool(s); {
		case err != nil:
			return checkList(s, newChoice("", "peer", "http", "nats").Set)
		case on:
			return insecureByDefault, nil
		}
		return "", nil
	}}
}

func newBool() *value {
	return &value{text: "false", kind: "bool", check: func(s string) (string, error) {
		yes, err := strconv.ParseBool(s)
		if err != nil {
			return "", fmt.Errorf("%q is neither true nor false", s)
		}
		return strconv.FormatBool(yes), nil
	}}
}

// growingList implements pflag.Value for a list whose repeats add up. The first one replaces the default.
type growingList struct {
	*value
	separator string
	given     []string
}

func addingUp(v *value, separator string) *growingList {
	return &growingList{value: v, separator: separator}
}

func (l *growingList) Set(text string) error {
	if err := l.value.Set(text); err != nil {
		return err
	}
	if l.text == "" || l.text == "off" { // as after --insecure=false or --ice off
		l.given = nil
		return nil
	}
	earlier := l.given
	for item := range strings.SplitSeq(l.text, l.separator) {
		if !slices.Contains(earlier, item) {
			l.given = append(l.given, item)
		}
	}
	l.text = strings.Join(l.given, l.separator)
	return nil
}

// list implements pflag.Value for a flag that may be repeated.
type list struct {
	kind  string
	items []string
}

func (l *list) String() string { return strings.Join(l.items, ",") }

func (l *list) Type() string { return l.kind }

func (l *list) Set(text string) error {
	if strings.TrimSpace(text) == "" {
		return errEmpty
	}
	l.items = append(l.items, text)
	return nil
}

var hostName = regexp.MustCompile(`^(\*|[\w.-]+)$`)

// newHostNames accepts a comma-separated list of host names.
func newHostNames() *value {
	return &value{kind: "names", check: func(s string) (string, error) {
		for name := range strings.SplitSeq(s, ",") {
			if !hostName.MatchString(strings.TrimSpace(name)) {
				return "", fmt.Errorf("%q must be a host name without a scheme or port, or *", name)
			}
		}
		return s, nil
	}}
}
