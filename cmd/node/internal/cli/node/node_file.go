package node

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/server"
)

// useNodeAddress sets addr to the HTTP listener of a node that is started with file and this environment. The file's
// tls-* keys need no such step, because clients have flags of the same names.
func useNodeAddress(addr *pflag.Flag, std command.Process, file *settingsFile) error {
	if !slices.ContainsFunc(listenerKeys, func(key string) bool { return file.values[key] != "" }) {
		return nil
	}
	flags := NewStartFlags()
	for _, key := range append([]string{"tls-cert"}, listenerKeys...) {
		if err := fillFlag(flags.Lookup(key), std, file); err != nil {
			return err
		}
	}
	address, err := localHTTPAddress(ConfigOf(flags))
	if err != nil {
		return command.Usagef("cannot find the node of %s: %v; give --addr", file.path, err)
	}
	return addr.Value.Set(address)
}

// replacesIceBox reports whether the environment or file sets --icebox.
func replacesIceBox(std command.Process, file *settingsFile) bool {
	icebox := NewStartFlags().Lookup("icebox")
	return fillFlag(icebox, std, file) == nil && icebox.Value.String() == "true"
}

// listenerKeys lists the settings that determine how a client reaches a node's HTTP listener.
var listenerKeys = []string{"bind", "http", "listeners", "port-offset", "insecure"}

// localHTTPAddress returns the address at which a client on the same machine reaches a node.
func localHTTPAddress(c server.Config) (string, error) {
	listener, _, _ := strings.Cut(c.Listen["http"], ",")
	host, port, err := net.SplitHostPort(listener)
	switch {
	case err != nil, len(c.Listeners) > 0 && !slices.Contains(c.Listeners, "http"):
		return "", errors.New("its HTTP listener is off")
	case port == "0":
		return "", errors.New("the system chooses its HTTP port")
	}
	host = cmp.Or(host, c.Bind)
	switch ip, _ := netip.ParseAddr(host); {
	case ip == netip.IPv4Unspecified(), host == "localhost":
		host = "127.0.0.1"
	case ip == netip.IPv6Unspecified():
		host = "::1"
	}
	address := net.JoinHostPort(host, port)
	if slices.Contains(c.Insecure, "http") && c.TLS.Cert != "" { // the client's --tls-ca would otherwise select HTTPS
		address = "http://" + address
	}
	return address, nil
}
