// Package server assembles a node from the cluster, the delivery engine and the protocol adapters, and starts and stops
// them in order. Start with [New] in node.go and [Node.Run] in run.go.
package server

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"sync/atomic"
	"time"

	"floe/cluster"
	"floe/transport/certs"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice"
	"floe/transport/rmr/relay"
)

// Config configures a node. Each field corresponds to the flag of floe start with the same name. A zero value means off
// or auto.
type Config struct {
	NATS NATSConfig

	DataDir     string
	Bind        string
	Advertise   string
	AllowFrom   []netip.Prefix
	AllowHosts  []string
	Insecure    []string
	LogLevel    string
	LogFormat   string
	StopTimeout time.Duration
	TLS         certs.Files
	// Listen maps a name in ListenerNames to a comma-separated list of HOST:PORT or :PORT. A missing listener is off.
	Listen map[string]string
	// AllowFromFor maps a listener to the ranges that replace AllowFrom for it. They also apply with TLS.
	AllowFromFor map[string][]netip.Prefix
	// MaxConnections and MaxPerAddress limit each listener except those for peers and NATS. 0 selects the default.
	MaxConnections, MaxPerAddress int
	// Listeners, unless empty, names the only listeners to open.
	Listeners []string

	ClusterConfig
	DeliveryConfig
	IceConfig
	RMRConfig

	Version   string // of the binary
	LogOutput io.Writer
	// Settings serves /v1/settings once the node runs; see Node.Reconfigure.
	Settings http.Settings
	// Flags returns all flags for /debug/flags, without secrets.
	Flags func() []api.Setting
	// ReloadProblem, if set, returns the result of [Config.CheckReload] for the latest reload.
	ReloadProblem func() string
}

// ListenerNames lists the listeners in display order.
var ListenerNames = []string{
	"peer", "ice", "ice-ssl", "ice-ws", "ice-wss", "nats", "nats-ws",
	"rmr", "rmr-topics", "rtg", "nbi", "http", "metrics",
}

// ConfigError reports settings that are invalid or contradict each other.
type ConfigError struct{ error }

func usagef(format string, args ...any) error { return ConfigError{fmt.Errorf(format, args...)} }

// options is a validated Config with its parsed values.
type options struct {
	Config
	at       map[string][]string // each listener's addresses; empty if it is off
	access   ice.Access
	messages relay.Access
	// stopWait is the current value of StopWait, which can change while the node runs.
	stopWait atomic.Int64
	// replicaHosts restricts the peer port once that is open. It is nil unless admitsOnlyReplicas is true.
	replicaHosts Hosts
}

// readOptions parses c, and checks that its settings are consistent with each other.
func readOptions(c Config) (*options, error) {
	o := &options{Config: c}
	o.stopWait.Store(int64(c.StopWait))
	bind, err := netip.ParseAddr(o.Bind)
	if err != nil {
		return nil, usagef("--bind %q is not an IP address", o.Bind)
	}
	o.at = map[string][]string{}
	for _, name := range ListenerNames {
		if o.at[name], err = listenAt(o.Listen[name], bind); err != nil {
			return nil, usagef("--%s: %v", name, err)
		}
	}
	if err := o.selectListeners(); err != nil {
		return nil, err
	}
	if o.access, err = ice.ParseAccess(o.IceAllow); err != nil {
		return nil, usagef("--ice-allow: %v", err)
	}
	if o.messages, err = relay.ParseAccess(o.RMRAllow); err != nil {
		return nil, usagef("--rmr-allow: %v", err)
	}
	if err := cluster.CheckID(o.ID); err != nil {
		return nil, usagef("--id: %v", err)
	}
	return o, errors.Join(o.checkAdvertise(), o.checkPeer(), o.checkReach(), o.checkTLS(), o.checkAdapter())
}

// Check returns a ConfigError if a node cannot start with c. It opens nothing.
func (c Config) Check() error {
	_, err := readOptions(c)
	return err
}
