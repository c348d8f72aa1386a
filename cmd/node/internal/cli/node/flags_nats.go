package node

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/server"
	"floe/transport/nats"
)

func natsSettings(c *server.NATSConfig) []setting {
	return []setting{
		{name: "nats", value: flagvalue.Listener("off"), help: "listener for NATS clients, usually :4222"},
		{name: "nats-ws", value: flagvalue.Listener("off"),
			help: "listener for NATS over WebSocket, as browsers use it, usually :4223"},
		{name: "nats-ws-origins", to: &c.Origins, value: flagvalue.AddingUp(&flagvalue.Checked{Kind: "origins", Check: checkOrigins}, ","),
			help: "admit the web pages of `ORIGIN[,...]` to --nats-ws, such as https://app.example.com, " +
				"besides those of localhost; * for any"},
		{name: "nats-max-connections", to: &c.MaxConnections,
			value: flagvalue.Number(nats.DefaultMaxConnections, 1, 10_000_000),
			help:  "limit of NATS connections, including WebSocket; lowered to fit the limit on open files"},
		{name: "nats-max-per-address", to: &c.MaxPerAddress, value: flagvalue.OffByDefault(flagvalue.Number(0, 1, 10_000_000)),
			help: "limit of NATS connections from one non-loopback address"},
		{name: "nats-published", to: &c.Published, value: &flagvalue.Checked{Kind: "text", Check: checkNATSPublished},
			help: "tell NATS clients to reach this node at `HOST[:PORT]`; off tells them no addresses of nodes"},
	}
}

// checkOrigins returns a comma-separated list of origins in canonical form.
func checkOrigins(text string) (string, error) {
	if text == "" {
		return "", nil
	}

	var origins []string
	_, err := flagvalue.CheckList(text, func(item string) error {
		origin, err := nats.ParseOrigin(item)
		origins = append(origins, origin)
		return err
	})
	return strings.Join(origins, ","), err
}

var natsHostName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\w[\w.-]{0,252}$`) })

func checkNATSPublished(text string) (string, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), "4222"
	}
	valid := natsHostName().MatchString(host)
	if ip, err := netip.ParseAddr(host); err == nil {
		valid = !ip.IsUnspecified()
	}
	if n, err := strconv.ParseUint(port, 10, 16); text != "" && (!valid || err != nil || n == 0) {
		return "", fmt.Errorf("%q is neither off nor a HOST[:PORT] that clients can reach", text)
	}
	return text, nil
}
