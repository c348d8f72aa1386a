package cli

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
)

// setting is one flag of floe start.
type setting struct {
	name, help string
	value      pflag.Value
	// to points at the field of server.Config that takes the value. Listeners
	// and flags that the command line handles itself have none.
	to any
	// bare is the value of a flag without one; "": it needs one.
	bare string
}

func startFlags(flags *pflag.FlagSet) {
	for _, s := range startSettings(new(server.Config)) {
		flags.Var(s.value, s.name, s.help)
		flags.Lookup(s.name).NoOptDefVal = s.bare
	}
}

// startSettings lists the flags of floe start with their defaults.
func startSettings(c *server.Config) []setting {
	return slices.Concat(nodeSettings(c), clusterSettings(c), deliverySettings(c), iceSettings(c), rmrSettings(c))
}

// configOf converts the flags, each of which was checked when it was set. Words
// such as off and auto become zero.
func configOf(flags *pflag.FlagSet) server.Config {
	c := server.Config{Listen: map[string]string{}, Version: programVersion()}
	for _, s := range startSettings(&c) {
		text := flags.Lookup(s.name).Value.String()
		switch to := s.to.(type) {
		case *string:
			*to = text
		case *bool:
			*to = text == "true"
		case *int:
			n, _ := parseSize(text)
			*to = int(n)
		case *time.Duration:
			*to, _ = time.ParseDuration(text)
		case *[]string:
			*to = strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
		case *[]netip.Prefix:
			*to, _ = parsePrefixes(text)
		case nil:
			if s.value.Type() == "listener" {
				c.Listen[s.name] = text
			}
		default:
			panic(fmt.Sprintf("--%s: no conversion to %T", s.name, to))
		}
	}
	return c
}

func nodeSettings(c *server.Config) []setting {
	return []setting{
		{name: "data", to: &c.DataDir, value: newText("./floe-data"), help: "data `DIR`; created if missing"},
		{name: "bind", to: &c.Bind, value: newText("127.0.0.1"), help: "default `IP` of all listeners"},
		{name: "advertise", to: &c.Advertise, value: newText(""), help: "`HOST` (IP or DNS name) to advertise to nodes and clients, if not the bind address"},
		{name: "http", value: newListener("7480"), help: "listener for the API, /metrics, /healthz and /readyz"},
		{name: "metrics", value: newListener("off"), help: "plaintext listener for /metrics, /healthz and /readyz only"},
		{name: "nats", value: newListener("off"), help: "listener for NATS clients, usually :4222"},
		{name: "allow-from", to: &c.AllowFrom, value: newPrefixes(""), help: "remote `CIDR[,...]` allowed to use plaintext Ice, NATS, RMR, --nbi and --metrics"},
		{name: "allow-host", to: &c.AllowHosts, value: newHostNames(), help: "`NAME[,...]` that --http, --nbi and --metrics on loopback accept as Host, besides this machine's; * for any"},
		{name: "insecure", to: &c.Insecure, value: newNames("", "peer", "http", "nats"), bare: "peer,http", help: "allow peer, http or both (without a value) to listen beyond loopback without TLS; nats keeps --nats in plaintext"},
		{name: "log-level", to: &c.LogLevel, value: newChoice("info", "trace", "debug", "info", "warn", "error"), help: "trace, debug, info, warn or error"},
		{name: "log-format", to: &c.LogFormat, value: newChoice("text", "text", "json"), help: "text or json"},
		{name: "stop-timeout", to: &c.StopTimeout, value: newDuration(10 * time.Second), help: "time limit of a graceful shutdown"},
		{name: "tls-cert", to: &c.TLS.Cert, value: newText(""), help: "node certificate `FILE`, which names its cluster and id; turns on TLS for --peer, --http and --nats"},
		{name: "tls-key", to: &c.TLS.Key, value: newText(""), help: "private key `FILE` for --tls-cert"},
		{name: "tls-ca", to: &c.TLS.CA, value: newText(""), help: "`FILE` with the cluster's CA certificates"},
		{name: "clusters-ca", to: &c.TLS.Clusters, value: newText(""), help: "`FILE` with the CA certificates of federated clusters"},
	}
}

func deliverySettings(c *server.Config) []setting {
	return []setting{
		{name: "flush-interval", to: &c.FlushInterval, value: newDuration(time.Second), help: "flush period for batch subscribers"},
		{name: "discard-interval", to: &c.DiscardInterval, value: newDuration(time.Minute), help: "failures of a subscriber within this time count as one retry"},
		{name: "send-timeout", to: &c.SendTimeout, value: newDuration(time.Minute), help: "how long a send to a subscriber may stall"},
		{name: "queue-memory", to: &c.QueueMemory, value: orWord(newSize("auto", 1<<20), "auto"), help: "memory for the backlogs of all subscribers, links and streams; auto is 256MiB, or a quarter of the cgroup memory limit if that is less"},
		{name: "spool-dir", to: &c.SpoolDir, value: newText(""), help: "`DIR` for backlogs that do not fit in --queue-memory, if not the data directory"},
		{name: "spool-bytes", to: &c.SpoolBytes, value: orWord(newSize("4GiB", 1<<20), "0", "off"), help: "disk space for backlogs, at most half of what is free; 0 turns the spool off"},
		{name: "queue-events", to: &c.QueueEvents, value: offByDefault(newNumber(0, 1, 100_000_000)), help: "limit of each subscriber's backlog in events, to prefer fresh events to all events"},
		{name: "queue-bytes", to: &c.QueueBytes, value: offByDefault(newSize("", 1)), help: "limit of each subscriber's backlog in bytes"},
		{name: "queue-policy", to: &c.QueuePolicy, value: newChoice("drop-oldest", "drop-oldest", "remove-subscriber"), help: "what happens to a backlog at its limit, and to the largest when memory and spool are full"},
		{name: "message-size-max", to: &c.MessageSizeMax, value: newSize("1MiB", 1<<10), help: "largest Ice message or NATS payload"},
	}
}
