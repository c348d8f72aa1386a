package node

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/security"
	"floe/cmd/node/internal/server"
	iceconfig "floe/transport/ice/config"
	"floe/transport/textfile"
)

// setting is one flag of floe start.
type setting struct {
	name, help string
	value      pflag.Value
	// to points to the field of server.Config that receives the value. It is nil for listeners and for flags that this
	// package handles itself.
	to any
	// bare is the value used if the flag is given without one. If it is empty, a value is required.
	bare string
}

func startFlags(flags *pflag.FlagSet) {
	for _, s := range startSettings(new(server.Config)) {
		flags.Var(s.value, s.name, s.help)
		flags.Lookup(s.name).NoOptDefVal = s.bare
	}
}

// NewStartFlags returns the flags of floe start, at their defaults.
func NewStartFlags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
	startFlags(flags)
	return flags
}

// startSettings lists the flags of floe start with their defaults.
func startSettings(c *server.Config) []setting {
	return slices.Concat(nodeSettings(c), clusterSettings(c), deliverySettings(c), iceSettings(c), rmrSettings(c),
		natsSettings(&c.NATS))
}

// ConfigOf converts the flags, which were validated when set, to a Config. Words such as off and auto become zero.
func ConfigOf(flags *pflag.FlagSet) server.Config {
	c := server.Config{Listen: map[string]string{}}
	for _, s := range startSettings(&c) {
		text := flags.Lookup(s.name).Value.String()
		switch to := s.to.(type) {
		case *string:
			*to = text
		case *bool:
			*to = text == "true"
		case *int:
			n, _ := flagvalue.ParseSize(text)
			*to = int(n)
		case *time.Duration:
			*to, _ = time.ParseDuration(text)
		case *[]string:
			*to = strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
		case *[]netip.Prefix:
			*to, c.AllowFromFor, _ = parseAllowFrom(text)
		case nil:
			if s.value.Type() == "listener" {
				c.Listen[s.name] = text
			}
		default:
			panic(fmt.Sprintf("--%s: no conversion to %T", s.name, to))
		}
	}
	for name, at := range usualPorts {
		if slices.Contains(c.Listeners, name) && !flags.Changed(name) {
			c.Listen[name] = at
		}
	}
	offset, _ := strconv.Atoi(flags.Lookup("port-offset").Value.String())
	for name, at := range c.Listen {
		if !flags.Changed(name) {
			c.Listen[name] = shiftPorts(at, offset)
		}
	}
	return c
}

// usualPorts has the addresses of listeners that are off by default, for when --listeners names them.
var usualPorts = map[string]string{"nats": ":4222", "nats-ws": ":4223", "nbi": ":3800"}

// newListenerNames accepts a comma-separated list of listener names.
func newListenerNames() *flagvalue.Checked {
	return &flagvalue.Checked{Kind: "names", Check: func(s string) (string, error) {
		return flagvalue.CheckList(s, flagvalue.Choice("", server.ListenerNames...).Set)
	}}
}

func nodeSettings(c *server.Config) []setting {
	return []setting{
		{name: "data", to: &c.DataDir, value: flagvalue.Text("./floe-data"), help: "keep the node's state in `DIR`"},
		{name: "bind", to: &c.Bind, value: flagvalue.Text("127.0.0.1"), help: "listen on `IP` by default"},
		{name: "advertise", to: &c.Advertise, value: flagvalue.Text(""),
			help: "give nodes and clients `HOST` (IP or DNS name) instead of the bind address"},
		{name: "listeners", to: &c.Listeners, value: flagvalue.AddingUp(newListenerNames(), ","),
			help: "open only the listeners `NAMES`, such as peer,http,nats; " +
				"nats, nats-ws and nbi then default to their usual ports"},
		{name: "port-offset", value: flagvalue.Number(0, 0, maxPortOffset),
			help: "add this to all default ports, such as 100 for a second node on one address"},
		{name: "http", value: flagvalue.Listener(flagvalue.DefaultHTTPPort),
			help: "listener for the API, /metrics, /healthz and /readyz"},
		{name: "metrics", value: flagvalue.Listener("off"),
			help: "plaintext listener for /healthz and /readyz, and for /metrics from the addresses in --allow-from"},
		{name: "max-connections", to: &c.MaxConnections, value: flagvalue.Number(4096, 1, 10_000_000),
			help: "limit of connections to each Ice, RMR and HTTP listener"},
		{name: "max-per-address", to: &c.MaxPerAddress, value: flagvalue.Number(256, 1, 10_000_000),
			help: "limit of connections to each Ice, RMR and HTTP listener from one non-loopback address"},
		{name: "allow-from", to: &c.AllowFrom, value: flagvalue.AddingUp(newAllowFrom(), ";"),
			help: "admit `CIDR[,...]` to plaintext Ice, NATS, RMR, --nbi and --metrics; " +
				"any listener can have its own list, as in '10.0.0.0/24; nbi=10.0.0.7', and that of ice-ssl or ice-wss " +
				"admits clients without a certificate"},
		{name: "allow-host", to: &c.AllowHosts, value: flagvalue.AddingUp(flagvalue.HostNames(), ","),
			help: "over loopback, accept `NAME[,...]` besides this machine's: as Host at --http, --nbi and --metrics, " +
				"and as a web page's host at --ice-ws and --ice-wss; * for any"},
		{name: "insecure", to: &c.Insecure, value: flagvalue.AddingUp(flagvalue.Insecure(), ","), bare: flagvalue.InsecureByDefault,
			help: "allow peer, http or both (without a value) to listen beyond loopback without TLS; " +
				"nats keeps --nats and --nats-ws in plaintext"},
		{name: "log-level", to: &c.LogLevel, value: flagvalue.Choice("info", "trace", "debug", "info", "warn", "error"),
			help: "lowest level to log"},
		{name: "log-format", to: &c.LogFormat, value: flagvalue.Choice("text", "text", "json"), help: "format of the log"},
		{name: "stop-timeout", to: &c.StopTimeout, value: flagvalue.Duration(10 * time.Second),
			help: "time limit of a graceful shutdown"},
		{name: "tls-cert", to: &c.TLS.Cert, value: flagvalue.Text(""),
			help: "read the node's certificate, with its cluster and id, from `FILE`; turns on TLS for --peer, " +
				"--http, --nats and --nats-ws"},
		{name: "tls-key", to: &c.TLS.Key, value: flagvalue.Text(""), help: "read the private key of --tls-cert from `FILE`"},
		{name: "tls-ca", to: &c.TLS.CA, value: flagvalue.Text(""), help: "read the cluster's CA certificates from `FILE`"},
		{name: "clusters-ca", to: &c.TLS.Clusters, value: flagvalue.Text(""),
			help: "trust the CAs in `FILE` for federated clusters"},
	}
}

func deliverySettings(c *server.Config) []setting {
	return []setting{
		{name: "flush-interval", to: &c.FlushInterval, value: flagvalue.Duration(time.Second),
			help: "flush period for batch subscribers"},
		{name: "discard-interval", to: &c.DiscardInterval, value: flagvalue.Duration(time.Minute),
			help: "failures of a subscriber within this time count as one retry; a linked IceStorm may lack its topic for as long"},
		{name: "send-timeout", to: &c.SendTimeout, value: flagvalue.Duration(time.Minute),
			help: "how long a send to a subscriber may stall"},
		{name: "queue-memory", to: &c.QueueMemory, value: flagvalue.OrWord(flagvalue.Size("auto", 1<<20), "auto"),
			help: "memory for the backlogs of all subscribers, links and streams; auto is 256MiB, " +
				"or a quarter of the cgroup memory limit if that is less"},
		{name: "spool-dir", to: &c.SpoolDir, value: flagvalue.Text(""),
			help: "spool backlogs to `DIR` instead of the data directory"},
		{name: "spool-bytes", to: &c.SpoolBytes, value: flagvalue.OrWord(flagvalue.Size("4GiB", 1<<20), "0", "off"),
			help: "disk space for backlogs, at most half of what is free; 0 turns the spool off"},
		{name: "spool-sync", to: &c.SpoolSync, value: flagvalue.WithDefault("1s", flagvalue.OffOrLonger(time.Millisecond)),
			help: "a crash loses only the queued events of this last period; with off it loses all backlogs"},
		{name: "queue-events", to: &c.QueueEvents, value: flagvalue.OffByDefault(flagvalue.Number(0, 1, 100_000_000)),
			help: "limit of each subscriber's backlog in events, to prefer fresh events to all events"},
		{name: "queue-bytes", to: &c.QueueBytes, value: flagvalue.OffByDefault(flagvalue.Size("", 1)),
			help: "limit of each subscriber's backlog in bytes"},
		{name: "queue-policy", to: &c.QueuePolicy, value: flagvalue.Choice("drop-oldest", "drop-oldest", "remove-subscriber"),
			help: "what happens to a backlog at its limit, and to the largest when memory and spool are full"},
		{name: "message-size-max", to: &c.MessageSizeMax, value: flagvalue.Size("1MiB", 1<<10),
			help: "largest Ice message or NATS payload"},
		{name: "link-message-size-max", to: &c.LinkMessageSizeMax, value: flagvalue.OffByDefault(flagvalue.Size("", 1<<10)),
			help: "largest message that every linked IceStorm accepts, if none sets Send.QueueSizeMax; " +
				"without it, links send them 128KiB per round trip"},
	}
}

func clusterSettings(c *server.Config) []setting {
	return []setting{
		{name: "id", to: &c.ID, value: flagvalue.Text(""), help: "name the node `ID` permanently; generated if not given"},
		{name: "peer", value: flagvalue.Listener(flagvalue.DefaultPeerPort), help: "listener for other nodes, tcp and udp"},
		{name: "non-voter", to: &c.NonVoter, value: flagvalue.Bool(), bare: "true",
			help: "replicate and forward, but do not vote (when the node joins)"},
		{name: "join", to: &c.Join, value: flagvalue.AddingUp(flagvalue.PeerAddresses(""), ","),
			help: "join the cluster at `HOST[:PORT],...`; the default port is 7400"},
		{name: "join-token", value: flagvalue.Text(""), help: "present `TOKEN` from floe token join, if required (first start)"},
		{name: "join-token-file", value: flagvalue.Text(""),
			help: "read the join token from `FILE` before joining, which keeps it out of the process list"},
		{name: "join-token-dir", to: &c.JoinTokenDir, value: flagvalue.Text(""),
			help: "watch `DIR` for a join token, in a file named after the node's ID"},
		{name: "stop-wait", to: &c.StopWait, value: flagvalue.OffOrLonger(time.Second),
			help: "after SIGTERM, keep running for up to this long while the majority depends on this node, or off"},
		{name: "leave-on-stop", to: &c.LeaveOnStop, value: flagvalue.Bool(), bare: "true",
			help: "on SIGTERM or Ctrl-C, leave the cluster and hand over the backlogs, as floe leave does"},
		{name: "bootstrap-expect", to: &c.BootstrapExpect, value: flagvalue.Number(0, 0, 99),
			help: "with --join: number of new nodes that bootstrap the cluster (first start)"},
		{name: "rejoin", to: &c.Rejoin, value: flagvalue.Bool(), bare: "true",
			help: "with --join: join again at start after a removal or a lost data directory, " +
				"replacing the old member with this ID"},
		{name: "timing", to: &c.Timing, value: flagvalue.Choice("lan", "lan", "fast", "wan"),
			help: "preset for heartbeat and election timeouts"},
		{name: "disk-stall", to: &c.DiskStall, value: flagvalue.Duration(5 * time.Second),
			help: "how long a disk operation may hang before the node withdraws from Raft"},
		{name: "on-storage-error", to: &c.OnStorageError, value: flagvalue.Choice("stay", "stay", "exit"),
			help: "after a disk error: stay to keep delivering from memory, or exit with code 6"},
		{name: "snapshot-threshold", to: &c.SnapshotThreshold, value: flagvalue.Number(8192, 1, 1<<40),
			help: "number of log entries that triggers a snapshot"},
		{name: "snapshot-interval", to: &c.SnapshotInterval, value: flagvalue.Duration(2 * time.Minute),
			help: "how often --snapshot-threshold is checked"},
		{name: "auto-remove", to: &c.AutoRemove, value: flagvalue.OffOrLonger(time.Minute),
			help: "remove a node that is unreachable for this long (1m at least), or off"},
		{name: "auto-remove-min", to: &c.AutoRemoveMin, value: flagvalue.Number(3, 1, 99),
			help: "minimum number of voters that --auto-remove leaves"},
		{name: "gossip-key-file", value: flagvalue.Text(""),
			help: "encrypt gossip with the base64 key in `FILE`; or set FLOE_GOSSIP_KEY"},
	}
}

// gossipKey returns the gossip encryption key from file or FLOE_GOSSIP_KEY, or nil if neither is set.
func gossipKey(file string, std command.Process) ([]byte, error) {
	text, _ := std.Env("FLOE_GOSSIP_KEY")
	from := "FLOE_GOSSIP_KEY"
	if file != "" {
		b, err := textfile.Read(file)
		if err != nil {
			return nil, fmt.Errorf("--gossip-key-file: %w", err)
		}
		from, text = "--gossip-key-file "+file, string(b)
	}
	if text = strings.TrimSpace(text); text == "" {
		return nil, nil
	}
	key, err := security.DecodeGossipKey(text)
	if err != nil {
		return nil, command.Usagef("%s: %v", from, err)
	}
	return key, nil
}

func iceSettings(c *server.Config) []setting {
	return []setting{
		{name: "ice", value: flagvalue.AddingUp(flagvalue.Listener("10000"), ","), help: "listeners for Ice, tcp and udp; a list may be given"},
		{name: "ice-ssl", value: flagvalue.Listener("off"), help: "listener for Ice over ssl"},
		{name: "ice-ws", value: flagvalue.Listener("off"), help: "listener for Ice over WebSocket"},
		{name: "ice-wss", value: flagvalue.Listener("off"), help: "listener for Ice over WebSocket and ssl"},
		{name: "ice-published", to: &c.IcePublished, value: flagvalue.Text(""),
			help: "publish `HOST[:PORT]` or Ice endpoints in proxies"},
		{name: "ice-allow", to: &c.IceAllow, value: flagvalue.AddingUp(flagvalue.Text(""), ";"),
			help: "restrict Ice by `RULES`: read, publish, subscribe or change=any, none, CIDR, cert or cert:NAME; ..."},
		{name: "ice-instance", to: &c.IceInstance, value: flagvalue.Text("IceStorm"),
			help: "category of the Ice identities (first start of a cluster)"},
		{name: "ice-heartbeat", to: &c.IceHeartbeat, value: flagvalue.Duration(iceconfig.DefaultHeartbeat),
			help: "heartbeat period on quiet Ice connections; at most half of the clients' idle timeout"},
		{name: "ice-read-timeout", to: &c.IceReadTimeout, value: flagvalue.Duration(iceconfig.DefaultReadTimeout),
			help: "how long an Ice client may stall in a message or handshake"},
		{name: "ice-locator", to: &c.IceLocator, value: flagvalue.Text(""), help: "resolve indirect proxies with the locator at `PROXY`"},
		{name: "ice-adapter-id", to: &c.IceAdapterID, value: flagvalue.Text(""),
			help: "register as `ID[/REPLICAGROUP]` at the locator's registry"},
		{name: "ice-config", value: flagvalue.AddingUp(flagvalue.Text(""), ","),
			help: "read IceBox or IceStorm properties from `FILE`, or from several separated by commas; " +
				"flags, environment and --config override it"},
		{name: "ice-property", value: &flagvalue.Repeated{},
			help: "set the Ice property `NAME=VALUE`, which overrides the files; repeatable; also written --NAME=VALUE"},
		{name: "icebox", value: flagvalue.Bool(), bare: "true",
			help: "run in place of icebox: start every IceStorm service, import its database once, " +
				"keep the data beside it, and open no default port"},
		{name: "ice-tls-cert", to: &c.IceTLS.Cert, value: flagvalue.Text(""),
			help: "use the certificate in `FILE` for Ice, instead of --tls-cert"},
		{name: "ice-tls-key", to: &c.IceTLS.Key, value: flagvalue.Text(""), help: "read the private key of --ice-tls-cert from `FILE`"},
		{name: "ice-tls-ca", to: &c.IceTLS.CA, value: flagvalue.Text(""),
			help: "trust the CAs in `FILE` for ssl clients and subscribers, instead of --tls-ca"},
	}
}

func rmrSettings(c *server.Config) []setting {
	return []setting{
		{name: "rmr", value: flagvalue.Listener("4560"), help: "listener for RMR messages to relay"},
		{name: "rmr-topics", value: flagvalue.Listener("4563"), help: "listener for RMR messages to topics"},
		{name: "rmr-allow", to: &c.RMRAllow, value: flagvalue.AddingUp(flagvalue.Text(""), ";"),
			help: "restrict message types on --rmr and --rmr-topics by `RULES`: 12010-12099,20000 or *=any, none, " +
				"address or CIDR; ..."},
		{name: "rtg", value: flagvalue.Listener("4561"),
			help: "route manager listener, where RMR applications request tables (RMR_RTG_SVC)"},
		{name: "nbi", value: flagvalue.Listener("off"), help: "listener for rtmgr's REST API; rtmgr uses port 3800"},
		{name: "nbi-config", to: &c.NBIConfig, value: flagvalue.Text(""),
			help: "read rtmgr's configuration from `FILE`: message types, platform routes, components and manager URLs"},
		{name: "rmr-published", to: &c.RMRPublished, value: flagvalue.Text(""),
			help: "list --rmr as `HOST[:PORT]` in route tables; the host also applies to --rmr-topics"},
		{name: "rtg-published", to: &c.RTGPublished, value: flagvalue.Text(""), help: "display --rtg as `HOST[:PORT]`"},
		{name: "seed-routes", to: &c.SeedRoutes, value: flagvalue.Text(""),
			help: "load initial routes from `FILE`, once; also FLOE_SEED_RT"},
		{name: "routes-file", to: &c.RoutesFile, value: flagvalue.Text(""),
			help: "load routes from `FILE`, atomically and whenever it changes"},
		{name: "probe", to: &c.Probe, value: flagvalue.Bool(), bare: "true",
			help: "health-check route group members and RIC receivers, and withdraw those that two nodes cannot reach"},
		{name: "refuse-reserved", to: &c.RefuseReserved, value: flagvalue.Bool(), bare: "true",
			help: "refuse routes for message types 0 to 99, which RMR reserves"},
		{name: "rtg-chunk", to: &c.RTGChunk, value: flagvalue.Size("16MiB", 1<<10),
			help: "largest route table message; use 4KiB for RMR older than 3.8"},
		{name: "rtg-complete", to: &c.RTGComplete, value: flagvalue.Bool(), bare: "true",
			help: "send route changes as complete tables, for RMR_STASH_RT; restarts round robin, and can crash RMR before 4.9.2"},
		{name: "rtg-standby", to: &c.RTGStandby, value: flagvalue.Bool(), bare: "true",
			help: "a new cluster sends no route tables until floe routes standby off"},
		{name: "rtg-known-only", to: &c.RTGKnownOnly, value: flagvalue.Bool(), bare: "true",
			help: "send no table to any unknown application, not only to unregistered xApps"},
		{name: "app-expire", to: &c.AppExpire, value: flagvalue.Duration(24 * time.Hour),
			help: "forget an RMR application that is unreachable for this long"},
	}
}
